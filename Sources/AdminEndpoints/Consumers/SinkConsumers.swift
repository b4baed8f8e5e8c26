import Admin
import Base
import EventLoops
import Policy
import Queues
import SinkRuntime

/// Lists sinks as consumers.
enum SinkConsumers {
    static func list(_ selection: ConsumerSelection, _ request: AdminRequest)
        async throws(Problem) -> ConsumerList
    {
        let stored = try request.storedConfiguration().connectors.filter { sink in
            sink.record.role == .sink && !sink.record.isDeleted
                && [nil, sink.record.tenant].contains(selection.tenant)
                && [nil, sink.record.name].contains(selection.name)
        }
        guard !stored.isEmpty else { return ConsumerList() }
        var list = ConsumerList(try await read(stored, request))
        list.trim(to: selection.limit)
        guard list.needsRates else { return list }
        let names = Set(list.consumers.filter { $0.progress != nil }.map(\.id.name))
        await request.client.pause(ConsumerLimits.rateWindow)
        list.measure(
            until: try await read(stored.filter { names.contains($0.record.name) }, request))
        return list
    }

    private static func read(_ stored: [Versioned<StoredConnector>], _ request: AdminRequest)
        async throws(Problem) -> [Consumer]
    {
        let instant = EventLoop.clock
        let statuses = try await SinkEndpoint(role: .sink).run(request) {
            try $0.status(of: stored)
        }
        return statuses.map { consumer($0, at: instant, now: request.wallTime) }
    }

    private static func consumer(_ status: ConnectorStatus, at instant: Instant, now: WallTime)
        -> Consumer
    {
        var sink = Consumer(Consumer.ID(.sink, status.record.name, in: status.record.homeTenant))
        sink.servesAllTenants = status.record.tenant == nil
        let queues = status.partitions.map(\.queue)
        let reports = status.partitions.map(\.report)
        if status.deadLetters.isBacklogKnown { sink.deadLetters = status.deadLetters.messages }
        guard queues.allSatisfy(\.isBacklogKnown) else {
            sink.blocker = .unavailable
            return sink
        }
        sink.backlog = queues.reduce(0) { $0 + $1.messages }
        sink.backlogBytes = queues.reduce(0) { $0 + $1.bytes }
        if sink.backlog != 0 { sink.oldestAgeSeconds = queues.map { $0.ageSeconds(at: now) }.max() }
        let worst = reports.max {
            ($0.state.rawValue, $0.lastErrorAt) < ($1.state.rawValue, $1.lastErrorAt)
        }
        sink.blocker = worst.flatMap(blocker)
        if worst?.state != .unknown {
            let done = reports.reduce(0) { $0 + $1.counts.delivered + $1.counts.filtered }
            sink.progress = Consumer.Progress(UInt64(clamping: done), at: instant)
        }
        return sink
    }

    private static func blocker(_ report: PartitionReport) -> ConsumerBlocker? {
        switch report.state {
        case .running, .deleting: nil
        case .paused: ConsumerBlocker(.paused, "The sink is paused.")
        case .starting: ConsumerBlocker(.starting, "The sink is starting.")
        case .retrying:
            ConsumerBlocker(.retrying, "Delivery fails and is retried: \(report.lastError)")
        case .blocked:
            ConsumerBlocker(.blocked, "The sink needs an operator: \(report.lastError)")
        case .unknown:
            ConsumerBlocker(.unavailable, "The node that runs the sink does not respond.")
        }
    }
}
