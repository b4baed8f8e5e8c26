import CommandLines
import FoundationEssentials
import PerfLoad
import PerfReport

/// Reports a run to the terminal and to a file.
final class Observers: RunObserver {
    private var terminal: TerminalLines?
    private let file: TextOutput?
    private let name: String?
    private var outcome: LoadOutcome?
    /// The latest run, for its report.
    private(set) var record: RunRecord?
    /// The runs before it, in a search for a scenario's capacity.
    private(set) var earlierRecords: [RunRecord] = []

    init(_ arguments: RunArguments) throws {
        terminal = arguments.quiet ? nil : TerminalLines()
        name = arguments.name
        Interruption.enable()
        file = try arguments.json.map { path in
            guard let file = TextOutput(appendingTo: path) else {
                throw ValidationError("--json: \(path) cannot be written")
            }
            return file
        }
    }

    func began(_ phase: String) { terminal?.phase(phase) }

    func head(_ head: RunHead) {
        var head = head
        terminal?.showsClients = head.isFromFile
        terminal?.shard = head.shard
        if let name { head.name = name }
        head.options = Redaction.arguments(Array(CommandLine.arguments.dropFirst()))
        head.commit = SourceCommit.ofThisProgram()
        if let pid = head.broker.pid { head.broker.describe(process: pid) }
        head.startedAt = Date().ISO8601Format()
        if let record, head.rateScale != nil { earlierRecords.append(record) }
        record = RunRecord(head: head)
        write(.head(head))
    }

    func sample(_ sample: RunSample) {
        terminal?.sample(sample)
        record?.samples.append(sample)
        write(.sample(sample))
    }

    func fault(_ fault: RunFault) {
        terminal?.phase(fault.text)
        record?.faults.append(fault)
        write(.fault(fault))
    }

    func ledger(_ ledger: RunLedger) { write(.ledger(ledger)) }

    func end(_ end: RunEnd, _ outcome: LoadOutcome) {
        self.outcome = outcome
        var end = end
        if !outcome.negotiated.isEmpty { end.tls = outcome.negotiated }
        end.warnIfBrokerWasIdle()
        record?.end = end
        terminal?.end(end, outcome)
        write(.end(end))
    }

    /// Writes the end line of a run that has no `LoadOutcome` of its own.
    func write(_ end: RunEnd) { write(.end(end)) }

    private func write(_ line: RunLine) {
        guard let file, let text = try? line.text() else { return }
        file.write(text)
    }

    /// Exits with status 1 if the most recent run was faulty.
    func finish(_ end: RunEnd) throws {
        if let outcome { try finish(end, outcome) }
    }

    func finish(_ end: RunEnd, _ outcome: LoadOutcome) throws {
        if Interruption.hasOccurred { throw ExitCode(130) }
        if end.checks?.contains(where: { !$0.passed }) ?? outcome.isFaulty(end) {
            throw ExitCode(1)
        }
    }
}
