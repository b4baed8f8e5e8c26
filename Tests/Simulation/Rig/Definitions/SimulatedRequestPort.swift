import Base
import NodeAPI
import Queues

/// Takes the place of a `NodeChannel` to one worker, until that worker's process ends.
package final class SimulatedRequestPort: RequestPort {
    private let rig: Rig
    private let worker: Int
    private let restartCount: Int
    private let channel: UInt32
    private var lastNumber: UInt32 = 0
    private var expected: Set<UInt32> = []
    private var responses: [UInt32: AdminResponse] = [:]
    private var readCount = 0

    /// No other port of the process may have the same `channel`.
    package init(_ rig: Rig, worker: Int, channel: UInt32) {
        self.rig = rig
        self.worker = worker
        self.channel = channel
        restartCount = rig.restartCount(of: worker)
    }

    var isAlive: Bool { rig.restartCount(of: worker) == restartCount }
    package var address: WorkerAddress { rig.rigWorkers[worker].worker.address }

    package func post(_ request: NodeRequest) -> UInt32 {
        lastNumber += 1
        expected.insert(lastNumber)
        rig.beginTurn(worker)
        request.envelope(
            ticket: ConnectorTicket.make(channel: channel, number: lastNumber), to: address
        )
        .withUnsafeBytes { rig.rigWorkers[worker].worker.receiveOutside($0) }
        return lastNumber
    }

    package func take(_ number: UInt32) -> AdminResponse? {
        guard isAlive else { return nil }
        let arrived = rig.rigWorkers[worker].port.adminResponses[readCount...]
        readCount = arrived.endIndex
        for (ticket, bytes) in arrived where ConnectorTicket.channel(of: ticket) == channel {
            guard let own = expected.remove(UInt32(truncatingIfNeeded: ticket)) else { continue }
            responses[own] = AdminResponse.decode(bytes)
        }
        return responses.removeValue(forKey: number)
    }

    package func forget(_ number: UInt32) {
        expected.remove(number)
        responses[number] = nil
    }
}
