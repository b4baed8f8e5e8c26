import Base
import KV

/// Leads a state machine at cluster version 4, and notes the bytes that go in (`<`) and out (`>`).
final class Transcript {
    static let home = WorkerAddress(node: NodeID(1), worker: WorkerIndex(0))
    /// A worker of another node. Frames for the machine's own node are not noted.
    static let peer = WorkerAddress(node: NodeID(2), worker: WorkerIndex(3))

    private let machine: any RangeMachine
    private let output = MachineOutput(sendBuffer: SendBuffer())
    private var position = ApplyPosition(
        index: 20, time: WallTime(milliseconds: 1_700_000_000_000), version: .budgets, term: 5,
        isLeader: true)
    private var rows: [[UInt8]: [UInt8]] = [:]
    private(set) var lines: [String] = []

    init(_ machine: any RangeMachine) {
        self.machine = machine
        output.sendBuffer.versions.activate(position.version)
        machine.leadershipChanged(position, output: output)
        settle()
    }

    @discardableResult
    func apply(_ name: String, _ command: [UInt8]) -> [UInt8] {
        begin("command \(name)", command)
        position.index += 1
        position.time = WallTime(milliseconds: position.time.milliseconds + 1)
        machine.apply(command.span.bytes, at: position, output: output)
        let result = output.result.array
        note("> result", result)
        settle()
        return result
    }

    /// Returns the response, which is empty if the machine defers it.
    @discardableResult
    func ask(_ name: String, _ query: [UInt8]) -> [UInt8] {
        begin("query \(name)", query)
        machine.query(query.span.bytes, ticket: QueryTicket(UInt64(lines.count)), output: output)
        return settle()
    }

    func send(_ kind: MessageKind, _ write: (inout ByteWriter) -> Void) {
        let body = Codec.written(write)
        begin("frame \(kind)", body)
        machine.receive(kind, body.span.bytes, from: Self.peer, output: output)
        settle()
    }

    /// Notes the stored rows, which reach other nodes in snapshots.
    func noteRows() {
        lines.append("== rows")
        for (key, value) in rows.sorted(by: { $0.key.lexicographicallyPrecedes($1.key) }) {
            note("> key", key)
            note(">   value", value)
        }
    }

    func note(_ mark: String, _ bytes: [UInt8]) {
        let words = stride(from: 0, to: bytes.count, by: 8).map {
            String(hexEncoding: Array(bytes[$0...].prefix(8)))
        }
        lines += RecordFile.wrap(words.joined(separator: " "), mark: mark)
    }

    private func begin(_ heading: String, _ input: [UInt8]) {
        lines.append("== " + heading)
        note("<", input)
    }

    /// Carries out the machine's writes and reads. Returns its last response.
    @discardableResult
    private func settle() -> [UInt8] {
        var last: [UInt8] = []
        var reads: [MachineRead] = []
        while true {
            output.writes.forEach(
                put: { key, value, _ in rows[key.array] = value.array },
                delete: { rows[$0.array] = nil })
            for response in output.responses {
                last = Array(output.responseBytes.bytes[response.bytes.range])
                note("> response", last)
            }
            noteFrames()
            reads += output.reads
            output.removeAll()
            guard !reads.isEmpty else { return last }
            let read = reads.removeFirst()
            machine.completeRead(read.token, values: read.keys.map { rows[$0] }, output: output)
        }
    }

    private func noteFrames() {
        let block = output.sendBuffer.block(to: Self.peer)
        _ = SendBuffer.forEachFrame(in: block.bytes.bytes) { note("> \($0)", $1.array) }
        block.bytes.removeAll()
    }
}
