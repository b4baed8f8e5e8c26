import Base
import KV
import RangeSimulation
import Testing

/// A node's log whose writes complete immediately unless `isHanging` is set.
final class SynchronousLog: LogPort {
    let recovery: LogRecovery
    private let log: EntryLog
    private var written: [LogBatch] = []
    /// While true, no write completes.
    var isHanging = false

    init(_ disk: SimulatedDisk, as identity: LogIdentity) throws {
        (log, recovery) = try EntryLog.open(disk, as: identity)
    }

    func write(_ batch: LogBatch) {
        do throws(StoreError) {
            try log.append([batch])
            try log.sync()
            written.append(batch)
        } catch {
            Issue.record("\(error)")
        }
    }

    /// Ends a turn, and the further turns that its completed writes cause.
    func endTurn(of machine: ConsensusMachine) {
        for _ in 0..<3 {
            machine.endTurn()
            if isHanging { continue }
            let done = written
            written = []
            for batch in done { machine.complete(batch) }
        }
    }
}
