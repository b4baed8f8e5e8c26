import APIModel
import Admin
import Base
import EventLoops
import NodeAPI
import Policy

/// Finds the alerts of one node. The thresholds are those of the Prometheus rules, but a condition
/// is shown sooner, because it wakes nobody. Owned by the thread of `NodeMonitor`.
struct AlertRules {
    /// Leaves the operator time to raise the limit before splitting stops.
    private static let rangesUsedPercentMax: UInt64 = 90
    /// A jump is a single event, so its alert stays long enough to be seen.
    private static let clockJumpMinutes = 60
    /// Longer than a deployment of a group's members, or the restart of a sink's destination.
    private static let behindSeconds: UInt64 = 300
    /// Leaves the operator a quarter of the time for which a stream keeps its messages.
    private static let retentionPercentMax: UInt64 = 75

    /// The drops that the broker causes, and not a client's options or the access rules.
    private static let lossReasons: [DropReason] = [
        .overflow, .queueBudget, .diskFull, .storeError, .memoryPressure, .loopLate, .mailboxFull,
        .slowConsumer, .resourceExhausted,
    ]

    var tracker = AlertTracker()

    /// The alerts about the whole cluster, as the node with these metrics sees it now.
    static func cluster(_ members: [AdminNode], _ own: MetricsSnapshot?) -> [(Alert, NodeID?)] {
        var alerts: [(Alert, NodeID?)] = members.filter { !$0.isReachable && !$0.isJoining }.map {
            let name = $0.name.nonEmpty ?? "\($0.node.rawValue)"
            let alert = Alert(
                "NodeUnreachable", "Node \(name) at \($0.address) is unreachable.",
                "Restart it, or evict it if it is lost.")
            return (alert, $0.node)
        }
        guard let own else { return alerts }
        if own[.rangesWithoutLeader] > 0 {
            let alert = Alert(
                "RangeWithoutLeader", "Some ranges have no leader.",
                "Restore a majority of the nodes. /readyz names the ranges.")
            alerts.append((alert.critical, nil))
        } else if own[.toleratedFailures] == 0, members.count >= 3 {
            let alert = Alert(
                "NoFailureTolerated", "One more failure would lose a quorum.",
                "Bring back the missing node, or add one.")
            alerts.append((alert, nil))
        } else if own[.zones] > 1, own[.zonesNeeded] > 0 {
            let alert = Alert(
                "ZoneFailureNotTolerated", "The failure of one zone would stop the cluster.",
                "Run storing nodes in three zones. `apus ctl cluster status` names the zone.")
            alerts.append((alert, nil))
        }
        return alerts
    }

    mutating func check(_ node: NodeMetrics) {
        checkResources(node)
        checkStorage(node)
        checkMachine(node)
        for tenant in node.tenants { check(tenant) }
    }

    private mutating func checkResources(_ node: NodeMetrics) {
        tracker.raise(
            Alert(
                "DiskFull", "Free disk space is below limits.diskReserve.",
                "Free space now. The node refuses messages that it would have to store."
            ).critical, if: node[.diskFull] > 0)
        tracker.raise(
            Alert(
                "DiskLow", "The data disk is more than 90% full.",
                "Enlarge the disk, or delete sessions with long queues."),
            if: node[.diskFree] < node[.diskTotal] / 10)
        tracker.raise(
            Alert(
                "MemoryHigh", "The node uses more than 80% of limits.memory.",
                "Raise the limit, or add nodes."),
            if: node[.memoryLimit] > 0 && node[.memoryUsed] > node[.memoryLimit] / 5 * 4)
        let connections = Int(clamping: node[.connectionsOpen])
        let open = ProcessStatistics.openDescriptors(connections: connections)
        tracker.raise(
            Alert(
                "DescriptorsLow", "The node or its clients use more than 90% of their open files.",
                "Raise the limit, with LimitNOFILE under systemd."),
            if: open ?? 0 > DescriptorLimit.current / 10 * 9
                || connections > DescriptorBudget.forClients(of: DescriptorLimit.current) / 10 * 9)
        tracker.raise(
            Alert(
                "ClientsShed", "The node turned clients away in the last 5 minutes.",
                "Read the reasons of the refused logins. Raise the node's limits, or add nodes."),
            ifRisen: node[.connectsShed] &+ node[.clientsShed])
        tracker.raise(
            Alert(
                "StreamGaps", "A stream has trimmed messages before a client read them.",
                "Find the client by STREAM_GAP in the log. Raise the stream's keep."
            ).about("reader", ""),
            ifRisen: node[.streamGaps])
    }

    private mutating func checkMachine(_ node: NodeMetrics) {
        tracker.raise(
            Alert(
                "ClockJumped", "The system clock was set in the last hour.",
                "Check the time service. Expiry is not affected."), ifRisen: node[.clockJumps],
            within: Self.clockJumpMinutes)
        tracker.raise(
            Alert(
                "ClockSkew", "The clock differs from those of the other nodes.",
                "Check the time service of this node."), if: node[.clockSkew] > 0)
        tracker.raise(
            Alert(
                "DiskSlowerThanPeers", "The disk hangs, or is far slower than the others.",
                "The node has handed over its ranges. Check or replace the disk."),
            if: node[.diskSlow] > 0)
    }

    private mutating func checkStorage(_ node: NodeMetrics) {
        tracker.raise(
            Alert(
                "RangesNearLimit", "A store has more than 90% of cluster.balancer.rangesMax.",
                "Raise the limit. Ranges are not merged, and are not split beyond it."),
            if: node[.rangesUsed] > Self.rangesUsedPercentMax)
        tracker.raise(
            Alert(
                "StorageErrors", "RocksDB has reported errors.",
                "Check the disk and the kernel log, and then restart the node."
            ).critical, if: node[.rocksErrors] > 0)
        tracker.raise(
            Alert(
                "StateDamaged", "The node has replaced a damaged state store.",
                "Check the disk. Delete state/damaged once apus ctl cluster verify succeeds."),
            if: node[.damagedStateKept] > 0)
        tracker.raise(
            Alert(
                "ReplicaFaulty", "A verification found a replica that differs or is damaged.",
                "The log names its node. Check that node's disk and memory."),
            ifRisen: node[.replicasDiverged] &+ node[.replicasDamaged], within: 60)
        tracker.raise(
            Alert(
                "RangeUnresolved", "A range has a faulty replica that no majority can rebuild.",
                "Start any node that is down, and run apus ctl cluster verify."
            ).critical, ifRisen: node[.verificationsUnresolved], within: 24 * 60)
        tracker.raise(
            Alert(
                "ReplicaLagging", "A replica of a range that this node leads is far behind.",
                "Look for a node that is down, or has a slow disk or link."),
            if: node.replicas.contains { $0.lag ?? 0 > 10_000 }, for: 1)
    }

    private mutating func check(_ tenant: MetricsSnapshot.Tenant) {
        let owner = tenant.name.isEmpty ? "a further tenant" : "tenant '\(tenant.name)'"
        for reason in Self.lossReasons {
            guard let count = tenant.drops[reason.rawValue] else { continue }
            let summary = "Messages of \(owner) were dropped in the last 5 minutes: \(reason.name)."
            let action = "The recent drops name the clients and the setting that applies."
            tracker.raise(
                Alert("MessagesDropped", summary, action, tenant: tenant.name), ifRisen: count)
        }
        if let count = tenant.events[EventKind.queueNearlyFull.rawValue] {
            let alert = Alert(
                "QueueNearlyFull", "A queue of \(owner) became three quarters full.",
                "The log names the subscriber, which will lose messages unless it catches up.",
                tenant: tenant.name)
            tracker.raise(alert, ifRisen: count, within: 15)
        }
        tracker.raise(
            Alert(
                "ClientCertificatesExpiring",
                "Clients of \(owner) have certificates that expire within 30 days.",
                "Renew them. `apus ctl clients list --certificate-expires-within 30d` names them.",
                tenant: tenant.name), if: tenant.expiringCertificates > 0)
        for quota in tenant.quotas where Double(quota.used) > 0.9 * Double(quota.limit) {
            tracker.raise(
                Alert(
                    "QuotaNearlyUsed",
                    "More than 90% of \(quota.resource.name) of \(owner) is used.",
                    "Raise the quota, or reduce the use.", tenant: tenant.name))
        }
    }

    /// `busy` is the part of the sample's interval in which the loops were working.
    mutating func check(_ sample: MetricsSample, busy: Double) {
        tracker.raise(
            Alert(
                "SlowAcknowledgements", "1% of the PUBACKs take more than 1 s.",
                "Look for slow subscribers that cause backpressure, and at the fsync latency."),
            if: sample.quantile(0.99, of: .puback) ?? 0 > 1, for: 1)
        tracker.raise(
            Alert(
                "SlowDisk", "1% of the fsyncs take more than 250 ms.",
                "Look for other load on the disk, or use a faster one."),
            if: sample.quantile(0.99, of: .fsync) ?? 0 > 0.25, for: 1)
        tracker.raise(
            Alert(
                "LoopsBusy", "The loops are busy more than 90% of the time.",
                "Add cores or nodes."),
            if: busy > 0.9, for: 1)
    }

    mutating func check(_ readings: [ServiceMetricRegistry.Reading]) {
        let samples = readings.first { $0.metric.name == "group_member_hung" }?.samples ?? []
        let hungGroups = Set(samples.filter { $0.value > 0 }.map { $0.labels })
        for reading in readings { check(reading, hungGroups: hungGroups) }
        checkDatabaseLogins(readings)
    }

    private mutating func checkDatabaseLogins(_ readings: [ServiceMetricRegistry.Reading]) {
        func count(_ suffix: String) -> UInt64 {
            let name = "postgres_login_queries_" + suffix
            return readings.first { $0.metric.name == name }?.samples.first?.value ?? 0
        }
        let (started, failed) = (count("total"), count("failed_total"))
        let succeeded = started - min(started, failed + count("running"))
        let hasFailed = tracker.hasRisen("failed logins", to: failed, within: 2)
        let hasSucceeded = tracker.hasRisen("successful logins", to: succeeded, within: 2)
        tracker.raise(
            Alert(
                "DatabaseLoginsFailing", "Every login query to PostgreSQL fails.",
                "Read the reason in the log. Check the server, its pool and the role's rights."
            ).critical, if: hasFailed && !hasSucceeded)
    }

    private mutating func check(_ reading: ServiceMetricRegistry.Reading, hungGroups: Set<[String]>)
    {
        for (labels, value) in reading.samples where value > 0 {
            // The labels of a sink or source are its tenant, role and name.
            func alert(_ name: String, _ state: String, _ action: String) -> Alert {
                let subject = labels.dropFirst().joined(separator: " ")
                return Alert(name, "The \(subject) \(state).", action, tenant: labels.first ?? "")
                    .about(labels.dropFirst().first ?? "", labels.last ?? "")
            }
            switch reading.metric.name {
            case "sink_oldest_age_seconds" where value > Self.behindSeconds:
                let action = "Check its destination. A full queue refuses or stops publishers."
                tracker.raise(alert("SinkBehind", "is more than 5 minutes behind", action))
            case "sink_partitions_failing":
                tracker.raise(
                    alert("SinkFailing", "is retrying or blocked", "Read its last error."))
            case "sink_dead_letters":
                let action = "Read their reasons, then replay or purge them."
                tracker.raise(alert("SinkDeadLetters", "has dead letters", action))
            case "stream_partitions_unavailable":
                tracker.raise(
                    Alert(
                        "StreamUnavailable",
                        "A partition of the stream \(labels.last ?? "") does not respond.",
                        "Look for nodes that are down. Its publishers wait or are refused.",
                        tenant: labels.first ?? ""))
            case "webhook_events_discarded_total":
                let discarded = Alert(
                    "WebhookEventsDiscarded", "Events for a webhook were discarded.",
                    "Check the webhook's receiver.")
                tracker.raise(discarded, ifRisen: value)
            case "group_stuck" where hungGroups.contains(labels): continue
            default: checkConsumer(reading.metric.name, labels, value)
            }
        }
    }

    /// The labels of `ConsumerMetrics` are the tenant, and the name of the queue or the stream.
    private mutating func checkConsumer(_ metric: String, _ labels: [String], _ value: UInt64) {
        let tenant = labels.first ?? ""
        let name = labels.last ?? ""
        func group(_ alert: String, _ state: String, _ action: String) -> Alert {
            Alert(
                alert, "The group \(name) of tenant '\(tenant)' \(state).", action, tenant: tenant
            )
            .about("group", name)
        }
        switch metric {
        case "group_stuck":
            let action = "`apus ctl consumers` names the message. Fix the members, or skip it."
            tracker.raise(group("GroupStuck", "is held up by one message", action))
        case "group_member_hung":
            let action = "`apus ctl consumers` names the member. Disconnect it, or set ackTimeout."
            tracker.raise(group("GroupStuck", "has a member that does not acknowledge", action))
        case "group_oldest_age_seconds" where value > Self.behindSeconds:
            let action = "Check that its members are online, or add some."
            tracker.raise(group("GroupBehind", "is more than 5 minutes behind", action))
        case "group_dead_letters":
            let action = "Read their reasons, then replay or purge them."
            tracker.raise(group("GroupDeadLetters", "has dead letters", action))
        case "unread_queue_share_percent":
            let kind = labels.dropFirst().first ?? ""
            let alert = Alert(
                "QueueUnread",
                "Nobody reads the \(kind) '\(name)' of tenant '\(tenant)', and its queue has used "
                    + "more than a tenth of its share of the disk.",
                "Start its client, or delete the \(kind) if it is abandoned.", tenant: tenant)
            tracker.raise(alert)
        case "stream_reader_retention_percent" where value >= Self.retentionPercentMax:
            let alert = Alert(
                "StreamReaderBehind",
                "The stream \(name) of tenant '\(tenant)' will soon trim unread messages.",
                "Let the reader catch up, raise the stream's keep, or remove the reader.",
                tenant: tenant)
            tracker.raise(alert.about("reader", name))
        default: return
        }
    }

    mutating func check(_ expiry: TLSContext.Expiry, at time: WallTime) {
        let hasExpired = expiry.at <= time
        let hours = hasExpired ? 0 : (expiry.at.milliseconds - time.milliseconds) / 3_600_000
        let isList = expiry.subject == "CRL"
        guard hours < (isList ? 12 : 14 * 24) else { return }
        let alert = Alert(
            isList ? "RevocationListExpiring" : "CertificateExpiring",
            "The \(expiry.subject) in \(expiry.path) \(hasExpired ? "expired" : "expires") at "
                + "\(expiry.at.utcText).", "Replace the file.")
        tracker.raise(isList || hasExpired ? alert.critical : alert)
    }
}
