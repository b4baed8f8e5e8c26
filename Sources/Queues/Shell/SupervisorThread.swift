import Base
import NodeAPI
import NodeServices
import Policy

/// Runs this node's `DefinitionSupervisor`. It begins before the node is ready, because readiness
/// may wait for its repair.
///
/// The supervising node also reports the metrics of streams and of consumers. That blocks, so each
/// has a thread, which starts when there is something to measure. A further thread
/// completes the purges that requests have left unfinished.
package final class SupervisorThread: Sendable {
    private static let metricsInterval = Duration.seconds(2)
    /// How often it checks whether the loops have started.
    private static let startInterval = Duration.milliseconds(50)

    /// The request that has stored a purge gets this long to count the sessions undisturbed.
    private static let purgeDelay = Duration.seconds(4)
    /// How long it works on one purge before the next. Each turn begins with a whole survey.
    private static let purgeTurn = Duration.seconds(60)
    /// The most purges that it works on in turn. The others follow when these are complete.
    private static let purgesMax = 1_000

    private let gateway: AdminGateway
    private let stopped: Cancellation
    private let isSupervisor = Guarded(false)

    package init(_ gateway: AdminGateway, stopped: Cancellation) {
        self.gateway = gateway
        self.stopped = stopped
    }

    /// `onRepair` is called while a repair is pending, which needs the readers of sinks.
    package func start(onRepair: @escaping @Sendable () -> Void) -> Bool {
        gateway.runtime.start(name: "apus-queues") { [self] in
            while !stopped.isCancelled {
                // The gateway gets its configuration and its workers together, after its channels.
                if gateway.workers > 0, gateway.configuration.isCurrent,
                    let channel = try? NodeChannel(gateway)
                {
                    return supervise(channel, onRepair)
                }
                gateway.runtime.wait(for: Self.startInterval)
            }
        }
    }

    private var isStopping: Bool {
        stopped.isCancelled || !gateway.connectors.isConnected || gateway.connectors.isDraining
    }

    private var hasNotableQueues: Bool { gateway.queuedBytes >= QueueShare.notableBytes }

    private func supervise(_ channel: NodeChannel, _ onRepair: () -> Void) {
        var supervisor = DefinitionSupervisor()
        var measures = false
        var watchesConsumers = false
        var purges = false
        while !isStopping {
            let seen = channel.wakeup.count
            let due = supervisor.poll(
                channel, channel.configuration.snapshot, now: gateway.runtime.now,
                wallTime: channel.wallTime)
            if supervisor.status.pending != nil { onRepair() }
            isSupervisor.withLock { $0 = supervisor.status.isSupervisor }
            if !measures, channel.configuration.snapshot.count(of: .stream) > 0 {
                measures = gateway.runtime.start(name: "apus-streams") { self.measure() }
            }
            if !watchesConsumers,
                measures || hasNotableQueues || channel.configuration.snapshot.count(of: .group) > 0
            {
                watchesConsumers = gateway.runtime.start(name: "apus-consumers") {
                    self.measureConsumers()
                }
            }
            if !purges, channel.configuration.snapshot.count(of: .purge) > 0 {
                purges = gateway.runtime.start(name: "apus-purges") { self.completePurges() }
            }
            channel.wakeup.wait(after: seen, until: due)
        }
    }

    private func completePurges() {
        guard let channel = try? NodeChannel(gateway) else { return }
        // The purges up to this revision have had their delay.
        var overdue: UInt64 = 0
        // The runs that the last round has not completed. No two purges have one revision.
        var unfinished: [UInt64: PurgeRun] = [:]
        while !isStopping {
            let configuration = channel.configuration.snapshot
            let all = configuration.page(of: StoredPurge.self, in: .all, limit: Self.purgesMax)
            let due = all.items.filter { $0.revision <= overdue }
            overdue = configuration.revision
            let end = gateway.runtime.now + Self.purgeDelay
            let earlier = exchange(&unfinished, with: [:])
            for purge in due where !isStopping && isSupervisor.withLock({ $0 }) {
                var run =
                    earlier[purge.revision]
                    ?? PurgeRun(purge.record, revision: purge.revision, channel, time: .zero)
                run.extend(by: Self.purgeTurn)
                if !run.complete() { unfinished[purge.revision] = run }
            }
            while !isStopping, gateway.runtime.now < end {
                gateway.runtime.wait(for: Self.metricsInterval)
            }
        }
    }

    private func measure() {
        guard let channel = try? NodeChannel(gateway) else { return }
        var metrics = StreamMetrics()
        while !isStopping {
            let streams =
                isSupervisor.withLock { $0 } ? channel.configuration.snapshot.streams() : []
            let all = StreamAdministration(channel: channel).status(of: streams)
            metrics.report(all, to: gateway, at: channel.wallTime)
            gateway.runtime.wait(for: Self.metricsInterval)
        }
    }

    private func measureConsumers() {
        guard let channel = try? NodeChannel(gateway) else { return }
        let survey = ConsumerSurvey(ConsumerSelection(tenant: nil, limit: .max), channel)
        var metrics = ConsumerMetrics()
        while !isStopping {
            let start = gateway.runtime.now
            let reports = isSupervisor.withLock { $0 }
            metrics.report(
                groups: reports ? survey.declaredGroups() : [],
                readers: reports ? survey.readersOfEveryTenant() : [],
                unread: reports && hasNotableQueues ? survey.unreadQueuesOfEveryTenant() : [],
                to: gateway.serviceMetrics)
            let pause = (gateway.runtime.now - start) * ConsumerLimits.pauseFactor
            let end = start + min(max(pause, ConsumerLimits.pauseMin), ConsumerLimits.pauseMax)
            repeat {
                gateway.runtime.wait(for: Self.metricsInterval)
            } while !isStopping && gateway.runtime.now < end
        }
    }
}
