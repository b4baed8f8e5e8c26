import Base
import NodeSetup
import Policy
import Testing

@Suite("Folding of log lines")
struct LogFoldingTests {
    private static func record(_ client: String, dropping count: Int? = nil) -> EventRecord {
        var record = EventRecord(
            milliseconds: 0, tenant: "default",
            subject: EventSubject(user: "", clientID: client, peer: ""),
            event: .session(.storedDropped(reason: .overflow)))
        record.drop = count.map { EventRecord.Drop(reason: .overflow, count: $0) }
        return record
    }

    /// Returns the number that follows `label` in `line`, or 0 if there is none.
    private static func number(after label: String, in line: String) -> Int {
        guard let range = line.firstRange(of: label) else { return 0 }
        return Int(line[range.upperBound...].prefix(while: \.isNumber)) ?? 0
    }

    @Test(
        "every event and every drop of a flood is counted in exactly one line",
        arguments: [1, 30, 20_000])
    func countsAddUp(clients: Int) {
        var random = SeededRandom(seed: UInt64(clients))
        var drops = LogFolder()
        var events = LogFolder()
        var dropLines: [LogFolder.Line] = []
        var eventLines: [LogFolder.Line] = []
        var now = Instant(nanoseconds: 5_000_000_000)
        var dropped = 0
        for step in 0..<20_000 {
            let client = "client-\(random.below(clients))"
            let count = 1 + random.below(5)
            dropped += count
            now = now + .milliseconds(1)
            dropLines += [drops.receive(Self.record(client, dropping: count), now: now)].compactMap
            { $0 }
            eventLines += [events.receive(Self.record(client), now: now)].compactMap { $0 }
            guard step % 1_000 == 0 else { continue }
            dropLines += drops.takeDue(now: now)
            eventLines += events.takeDue(now: now)
        }
        dropLines += drops.takeAll()
        eventLines += events.takeAll()
        #expect(
            dropLines.reduce(0) { $0 + Self.number(after: "dropCount=", in: $1.text) } == dropped)
        #expect(
            eventLines.reduce(0) { $0 + 1 + Self.number(after: "(and ", in: $1.text) } == 20_000)
        #expect(dropLines.count <= 45 * LogFolder.linesPerSecond)
    }

    @Test("the summary of a flood is written after the flood has stopped")
    func sumFollows() {
        var folder = LogFolder()
        let now = Instant(nanoseconds: 5_000_000_000)
        for _ in 0..<LogFolder.linesInFull + 7 {
            _ = folder.receive(Self.record("pump", dropping: 2), now: now)
        }
        let lines = folder.takeDue(now: now + .seconds(1))
        #expect(lines.map { Self.number(after: "dropCount=", in: $0.text) } == [14])
        #expect(lines.allSatisfy { $0.text.contains("client='pump'") })
        #expect(folder.takeAll().isEmpty)
    }

    @Test("each part of a reload has its own line, however quickly reloads follow each other")
    func reloadsAreNotFolded() {
        var folder = LogFolder()
        let now = Instant(nanoseconds: 5_000_000_000)
        for number in 0..<3 * LogFolder.linesPerSecond {
            let part = "part \(number)"
            let events: [NodeEvent] = [
                .reloaded(subject: part), .reloadFailed(subject: part, reason: "invalid"),
            ]
            for event in events {
                let record = EventRecord(
                    milliseconds: 0, tenant: "", subject: nil, event: .node(event))
                #expect(folder.receive(record, now: now)?.text.contains("'\(part)'") == true)
            }
        }
        #expect(folder.takeAll().isEmpty)
    }

    @Test("a flood of one client does not hide the first event of another")
    func othersAreNamed() {
        var folder = LogFolder()
        let now = Instant(nanoseconds: 5_000_000_000)
        for _ in 0..<1_000 { _ = folder.receive(Self.record("noisy"), now: now) }
        #expect(folder.receive(Self.record("quiet"), now: now)?.text.contains("quiet") == true)
    }

    @Test("a folding queue builds few records for a flood and keeps its count")
    func queueFolds() {
        var queue = EventQueue(wanted: .all)
        queue.foldRepeats(keepsRoutine: false)
        for number in 0..<50_000 {
            let client = UInt64(number % 5_000)
            queue.drop(.overflow, kind: .storedDropped, TenantSlot(0), count: 2, client: client) {
                Self.record("client-\(client)")
            }
        }
        let records = queue.flush()
        #expect(records.count < 50)
        #expect(records.reduce(0) { $0 + ($1.drop?.count ?? 0) } == 100_000)
    }

    @Test("every option that explains a drop exists", arguments: DropReason.allCases)
    func optionsExist(reason: DropReason) {
        for option in reason.cause.options {
            let isNodeOption = OptionTable.rows.contains { $0.name == option }
            #expect(isNodeOption || SettingTable.row(spelled: option) != nil, "\(option)")
        }
    }

    @Test("a quote in a client id cannot add a field to the line")
    func quoting() {
        #expect(Self.record("a' user='root").logLine.contains(#"client='a\' user=\'root'"#))
    }
}
