import Base
import EventLoops
import NodeAPI

/// Connects the threads of sinks and sources to the loops. It shares no limit with the HTTP API.
///
/// Each thread opens a channel, and bounds its own requests. A channel always uses the same worker,
/// so its requests are carried out in order. Shared by all threads.
package final class ConnectorGateway: Sendable {
    /// Receives the ticket's number and the encoded response on a loop's thread. Must not block.
    package typealias Receiver = @Sendable (UInt32, [UInt8]) -> Void

    private struct Table {
        var loops: [any RequestMailbox] = []
        var node = NodeID(0)
        var receivers: [UInt32: Receiver] = [:]
        /// Starts at random, so that nothing that was sent to an earlier process finds a channel.
        var lastChannel: UInt32
        /// What the readers on this node have last reported, by queue ID.
        var reports: [[UInt8]: [UInt8]] = [:]
        var onMissingReport: @Sendable ([UInt8]) -> Void = { _ in }
        var drainDeadline: Instant?
        var wakeForDrain: @Sendable () -> Void = {}
    }

    /// How long a stopping node waits for its sinks to confirm what they have sent.
    package static let drainTime = Duration.seconds(5)
    private let table: Guarded<Table>

    init(seed: UInt64) { table = Guarded(Table(lastChannel: UInt32(truncatingIfNeeded: seed))) }

    /// `loops` are those with a worker, and none once they have stopped.
    func connect(_ loops: [any RequestMailbox], node: NodeID) {
        table.withLock { ($0.loops, $0.node) = (loops, node) }
    }

    package var isConnected: Bool { table.withLock { !$0.loops.isEmpty } }

    // MARK: Channels

    /// Returns the new channel and its worker, or nil if the loops are not running.
    package func open(_ receiver: @escaping Receiver) -> (channel: UInt32, WorkerAddress)? {
        table.withLock { table in
            guard !table.loops.isEmpty else { return nil }
            repeat {
                table.lastChannel = (table.lastChannel &+ 1) & ConnectorTicket.channelMask
            } while table.receivers[table.lastChannel] != nil
            table.receivers[table.lastChannel] = receiver
            let loop = table.loops[Int(table.lastChannel) % table.loops.count]
            return (table.lastChannel, WorkerAddress(node: table.node, worker: loop.worker))
        }
    }

    package func close(_ channel: UInt32) { table.withLock { $0.receivers[channel] = nil } }

    /// Posts an envelope to the channel's worker. Returns why it could not.
    package func post(_ envelope: [UInt8], on channel: UInt32) -> AdminFailure? {
        guard envelope.count <= LoopHandle.outsideMax else { return .tooLarge }
        let loops = table.withLock { $0.loops }
        guard !loops.isEmpty else { return .stopped }
        return loops[Int(channel) % loops.count].post(envelope) ? nil : .busy
    }

    func complete(_ ticket: UInt64, _ response: [UInt8]) {
        let receiver = table.withLock { $0.receivers[ConnectorTicket.channel(of: ticket)] }
        receiver?(UInt32(truncatingIfNeeded: ticket), response)
    }

    // MARK: Reports

    /// Sets the response to `ConnectorRequest.Action.report`. Nil says that this node has given the
    /// queue up.
    package func setReport(_ report: [UInt8]?, of queue: [UInt8]) {
        table.withLock { $0.reports[queue] = report }
    }

    package func report(of queue: [UInt8]) -> [UInt8] {
        let (report, onMissing) = table.withLock { ($0.reports[queue], $0.onMissingReport) }
        if report == nil { onMissing(queue) }
        return report ?? []
    }

    /// `observe` gets, on a loop's thread, the ID of each queue that is asked for in vain.
    package func onMissingReport(_ observe: @escaping @Sendable ([UInt8]) -> Void) {
        table.withLock { $0.onMissingReport = observe }
    }

    // MARK: Shutdown

    package var isDraining: Bool { table.withLock { $0.drainDeadline != nil } }

    /// `wake` is called on a loop's thread when `isDraining` becomes true.
    package func onDrain(_ wake: @escaping @Sendable () -> Void) {
        table.withLock { $0.wakeForDrain = wake }
    }

    /// Asks the sinks to stop, and returns whether a draining loop must still wait for them.
    package func delaysShutdown(now: Instant) -> Bool {
        let (wake, isBusy) = table.withLock { table in
            let wake = table.drainDeadline == nil ? table.wakeForDrain : nil
            let deadline = table.drainDeadline ?? now + Self.drainTime
            table.drainDeadline = deadline
            return (wake, !table.reports.isEmpty && now < deadline)
        }
        wake?()
        return isBusy
    }
}
