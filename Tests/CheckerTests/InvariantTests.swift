import Checker
import Testing

@Suite("Checker, by invariant")
struct InvariantTests {
    @Test("allowed edge cases are not reported", arguments: AllowedCases.all)
    func allows(allowed: Case) throws {
        let report = try HistoryChecker.check(HistoryReader.events(allowed.text))
        #expect(report.violations.isEmpty)
    }

    @Test("a violation is found, with the lines that prove it", arguments: BrokenCases.all)
    func finds(broken: Case) throws {
        let report = try HistoryChecker.check(HistoryReader.events(broken.text))
        #expect(report.violations.map(\.invariant) == [broken.broken])
        #expect(report.violations.first?.events.map { $0 + 1 } == broken.proofLines)
    }

    @Test("every invariant has an allowed and a violating case")
    func everyInvariantIsTried() {
        for invariant in Invariant.allCases {
            #expect(BrokenCases.all.contains { $0.broken == invariant })
            #expect(AllowedCases.all.contains { $0.name.hasPrefix("\(invariant.name):") })
        }
    }

    @Test("removing any delivery from a proof invalidates the proof or the history")
    func proofsAreMinimal() throws {
        // Operations and their responses are valid only in pairs, so only deliveries are removed.
        for broken in BrokenCases.all {
            let lines = broken.history.split(separator: "\n")
            for line in broken.proofLines where lines[line - 1].contains(" deliver ") {
                var rest = lines
                rest[line - 1] = "0 bounds"
                let text = Case(name: "", history: rest.joined(separator: "\n")).text
                let report = try? HistoryChecker.check(HistoryReader.events(text))
                let same = report?.violations.filter {
                    $0.events.map { $0 + 1 } == broken.proofLines
                }
                #expect(same?.isEmpty != false, "\(broken.name), line \(line)")
            }
        }
    }

    @Test("an unsettled history reports no losses and is marked as unsettled")
    func unsettled() throws {
        let text = """
            1 connect client=a clean=0 expiry=never
            1 connected
            1 subscribe s1 filter=t qos=1
            1 ok s1
            1 publish m1 topic=t qos=1
            1 ok m1
            """
        let report = try HistoryChecker.check(
            HistoryReader.events(Case(name: "", history: text).text))
        #expect(!report.isSettled)
        #expect(report.violations.isEmpty)
        #expect(report.checked[Invariant.storedDelivery.rawValue] == 0)
    }
}
