import Base
import Inbox
import MQTT
import NodeAPI
import Policy

/// Lists the groups, persistent sessions and stream readers of the whole cluster. Its methods block
/// the thread that uses the channel, and never fail: what does not respond is marked as unknown.
package struct ConsumerSurvey {
    private let selection: ConsumerSelection
    private let channel: NodeChannel

    package init(_ selection: ConsumerSelection, _ channel: NodeChannel) {
        self.selection = selection
        self.channel = channel
    }

    /// Trims a list, and gives it the rates from a second reading.
    private func measuring(_ first: ConsumerList, again read: ([Consumer]) -> [Consumer])
        -> ConsumerList
    {
        var list = first
        list.trim(to: selection.limit)
        guard list.needsRates else { return list }
        channel.runtime.wait(for: ConsumerLimits.rateWindow)
        let later = read(list.consumers.filter { $0.progress != nil })
        list.measure(until: later)
        return list
    }

    // MARK: Groups

    package func groups() -> ConsumerList {
        var list = ConsumerList()
        var ids: [Consumer.ID] = []
        if selection.name == nil {
            let scan = BacklogScan(ofGroups: true, selection, channel)
            list = scan.gaps
            ids = scan.names.map(Self.groupID)
        }
        list.consumers = declaredGroups()
        if let name = selection.name, let tenant = selection.tenant, list.consumers.isEmpty,
            name.hasPrefix("$share/") || name.hasPrefix("$oshare/")
        {
            ids = [Consumer.ID(.group, name, in: tenant)]
        }
        let declared = Set(list.consumers.map(\.id))
        for var group in groups(ids.filter { !declared.contains($0) }) {
            group.deadLetters = nil
            list.consumers.append(group)
        }
        return measuring(list) { groups($0.map(\.id)) }
    }

    /// Without rates. A declared group is listed even if its range does not respond.
    func declaredGroups() -> [Consumer] {
        let records = channel.configuration.snapshot.groups(in: selection.scope).map(\.record)
            .filter { record in
                !record.isDeleted
                    && [nil, record.name, record.subscription].contains(selection.name)
            }
        let ids = records.map { Consumer.ID(.group, $0.subscription, in: $0.tenant) }
        return zip(records, groups(ids)).map { record, group in
            var group = group
            group.declaredName = record.name
            return group
        }
    }

    private static func groupID(_ queue: AdminSessionName) -> Consumer.ID {
        let name = String(decoding: QueueRole.displayName(of: queue.clientID), as: UTF8.self)
        return Consumer.ID(.group, name, in: queue.tenant)
    }

    private func groups(_ ids: [Consumer.ID]) -> [Consumer] {
        guard !ids.isEmpty else { return [] }
        let queues = ids.map {
            AdminSessionName(tenant: $0.tenant, clientID: QueueRole.group.clientID($0.name.utf8))
        }
        let instant = channel.now
        let statuses = GroupStatus.read(queues, channel)
        let now = channel.wallTime
        return zip(ids, statuses).map { Consumer(group: $0, $1, at: instant, now: now) }
    }

    // MARK: Persistent sessions

    /// Those that have a backlog.
    package func sessions() -> ConsumerList {
        var list = ConsumerList()
        var names: [AdminSessionName] = []
        if let name = selection.name, let tenant = selection.tenant {
            names = [AdminSessionName(tenant: tenant, clientID: Array(name.utf8))]
        } else {
            let scan = BacklogScan(ofGroups: false, selection, channel)
            list = scan.gaps
            names = scan.names
        }
        var sessions = summaries(names.filter { QueueRole($0.clientID).isClient })
        addAges(to: &sessions)
        list.consumers = addingProgress(to: sessions)
        return measuring(list, again: addingProgress)
    }

    private func queue(of session: Consumer) -> ManagedQueue {
        let name = AdminSessionName(
            tenant: session.id.tenant, clientID: Array(session.id.name.utf8))
        return ManagedQueue(name, channel)
    }

    private func summaries(_ names: [AdminSessionName]) -> [Consumer] {
        let requests: [UInt32?] = names.map { ManagedQueue($0, channel).send(.show($0.inboxName)) }
        return zip(names, channel.wait(for: requests)).compactMap { name, response -> Consumer? in
            let text = String(decoding: name.clientID, as: UTF8.self)
            var session = Consumer(Consumer.ID(.session, text, in: name.tenant))
            guard let bytes = response?.bytes else {
                session.blocker = .unavailable
                return session
            }
            guard let summary = SessionSummary.decode(bytes) else { return nil }
            session.backlog = Int(summary.queuedMessages) + Int(summary.handOver.messages)
            session.backlogBytes = Int(clamping: summary.queuedBytes &+ summary.handOver.bytes)
            if summary.handOver.messages > 0 {
                session.blocker = .handingOver(Int(summary.handOver.messages))
            } else if !summary.isAttached {
                session.stop(.offline)
            }
            return session.backlog == 0 ? nil : session
        }
    }

    private func addAges(to sessions: inout [Consumer]) {
        let deadline = channel.now + ManagementLimits.requestTime
        let known = sessions.indices.filter { sessions[$0].backlog != nil }
        for start in stride(from: 0, to: known.count, by: ConsumerLimits.peeksMax)
        where channel.now < deadline {
            let indices = known[start...].prefix(ConsumerLimits.peeksMax)
            let requests: [UInt32?] = indices.map { queue(of: sessions[$0]) }.map {
                $0.send(.peek($0.session, from: 0, limit: 1))
            }
            for (index, response) in zip(indices, channel.wait(for: requests)) {
                let oldest = response?.bytes.flatMap(PeekResponse.decode)?.messages.first
                sessions[index].setOldest(
                    oldest.map { WallTime(milliseconds: $0.publishedAt) }, now: channel.wallTime)
            }
        }
    }

    private func addingProgress(to sessions: [Consumer]) -> [Consumer] {
        let instant = channel.now
        let requests = sessions.map { session -> UInt32? in
            guard session.blocker == nil else { return nil }
            let queue = queue(of: session)
            return queue.send(.progress(ProgressQuery(session: queue.session)))
        }
        return zip(sessions, channel.wait(for: requests)).map { session, response in
            var session = session
            let progress = response?.bytes.flatMap(QueueProgress.decode)
            // A range forgets a queue that is empty, and then reports no count.
            let drained = (session.progress?.count ?? 0) + UInt64(session.backlog ?? 0)
            session.progress = progress.map {
                Consumer.Progress($0.newestSequence == 0 ? drained : $0.consumed, at: instant)
            }
            return session
        }
    }

    // MARK: Queues that nobody reads

    /// The offline sessions, and the groups without an online member, that have used
    /// `ConsumerLimits.unreadPercentMin` of their share. The fullest tenants are searched first.
    func unreadQueuesOfEveryTenant() -> [Consumer] {
        guard let shares = try? channel.call({ $0.queueShares($1) }) else { return [] }
        let deadline = channel.now + ConsumerLimits.scanTime
        func percent(_ share: QueueShare) -> Int { share.percent(ofQueueWith: share.used) }
        var found: [Consumer] = []
        for (tenant, share) in shares.sorted(by: { percent($0.value) > percent($1.value) })
        where percent(share) >= ConsumerLimits.unreadPercentMin && channel.now < deadline {
            found += unreadQueues(of: tenant, share)
        }
        return found
    }

    private func unreadQueues(of tenant: TenantName, _ share: QueueShare) -> [Consumer] {
        let longest = ConsumerSelection(tenant: tenant, limit: ConsumerLimits.unreadCandidatesMax)
        let sessions = summaries(BacklogScan(ofGroups: false, longest, channel).names)
        let queues =
            sessions + groups(BacklogScan(ofGroups: true, longest, channel).names.map(Self.groupID))
        func bytes(_ queue: Consumer) -> Int { queue.backlogBytes ?? 0 }
        func total(_ queues: [Consumer]) -> Int { queues.map(bytes).reduce(0, +) }
        let unread = queues.filter {
            $0.blocker?.code == .offline || $0.blocker?.code == .noMembers
        }
        .sorted { bytes($0) > bytes($1) }
        guard let largest = unread.first.map(bytes), largest > 0 else { return [] }
        // Many unread queues use the share up together, each in proportion to its size. If there
        // are more sessions than were searched, the others count as unread.
        let isPartial = sessions.count >= ConsumerLimits.unreadCandidatesMax
        let unsearched = isPartial ? max(share.used - total(queues), 0) : 0
        let percent = share.percent(ofQueueWith: total(unread) + unsearched)
        return unread.prefix(ConsumerLimits.unreadPerTenantMax).compactMap { queue in
            var queue = queue
            let own = percent * bytes(queue) / largest
            queue.sharePercent = own
            return own >= ConsumerLimits.unreadPercentMin ? queue : nil
        }
    }

    // MARK: Readers

    /// Without sinks, whose own backlog includes what they have not read.
    package func readers() -> ConsumerList {
        let deadline = channel.now + ConsumerLimits.scanTime
        var list = ConsumerList()
        for tenant in selection.tenant.map({ [$0] }) ?? tenantsWithStreams {
            guard channel.now < deadline else {
                list.warnings.append("readers may be missing: the search took too long")
                break
            }
            list.add(readers(in: tenant, includingSinks: false))
            list.trim(to: selection.limit)
        }
        // A slow search is not repeated, so that the request ends in time.
        guard channel.now < deadline else { return list }
        return measuring(list) { first in
            Set(first.map(\.id.tenant)).sorted().flatMap {
                readers(in: $0, includingSinks: false).consumers
            }
        }
    }

    /// Without rates or a time limit, and with the sinks that read a stream.
    func readersOfEveryTenant() -> [Consumer] {
        tenantsWithStreams.flatMap { readers(in: $0, includingSinks: true).consumers }
    }

    private var tenantsWithStreams: [TenantName] {
        Set(channel.configuration.snapshot.streams().map(\.record.tenant)).sorted()
    }

    private func readers(in tenant: TenantName, includingSinks: Bool) -> ConsumerList {
        let instant = channel.now
        let found = StreamReaderSurvey.readers(in: tenant, of: selection.stream, channel)
        let readers = found.items.filter {
            (includingSinks || $0.kind != .sink) && [nil, $0.name].contains(selection.name)
        }
        let names = Set(readers.map(\.stream))
        let streams = channel.configuration.snapshot.streams(in: .only(tenant))
        let statuses = StreamAdministration(channel: channel).status(
            of: streams.filter { names.contains($0.record.name) })
        let now = channel.wallTime
        var list = ConsumerList()
        list.consumers = readers.map { reader in
            let stream = statuses.first { $0.record.name == reader.stream }
            return Consumer(reader, of: stream, in: tenant, at: instant, now: now)
        }
        if !found.isComplete { list.warnings = ["readers of tenant '\(tenant)' may be missing"] }
        return list
    }
}
