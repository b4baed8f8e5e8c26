import Base
import Inbox
import MQTT
import NodeAPI

/// Searches the connections of this worker, to list them or to close them.
extension AdminHandler {
    /// Lists the transient sessions of this worker in index order; see `AdminSearch.network` for
    /// persistent ones.
    func listConnected(_ list: AdminList, _ ticket: UInt64) {
        var page = AdminSessionPage()
        var bytes = 0
        let listsStored = list.search.needsConnection
        let hasCandidates =
            listsStored
            || services.metrics[.sessionsLive] > services.metrics[.storedSessionsAttached]
        let cursor = scan(list, hasCandidates: hasCandidates) { session, cost in
            let isStored = session.pointee.windows.isStored
            guard listsStored || !isStored else { return true }
            var selected: [AdminSubscription] = []
            if let selector = list.search.selector, !isStored {
                cost += session.pointee.filters.count
                selected = subscriptions(session, selector)
                if selected.isEmpty { return true }
            }
            var found = AdminSession(session, at: services.address)
            found.subscriptionCount += UInt32(replays(of: session).count)
            if list.search.listsSubscriptions { found.subscriptions = selected }
            page.sessions.append(found)
            bytes += found.clientID.count + found.user.count
            bytes += found.subscriptions.reduce(0) { $0 + InboxLimits.listedBytes($1.filter) }
            return page.sessions.count < list.limit && bytes < InboxLimits.listPageBytes
        }
        guard let cursor else { return respond(ticket, .refused(.malformed)) }
        page.cursor = cursor
        respond(ticket, .sessionPage(page))
    }

    func disconnect(_ list: AdminList, _ redirect: AdminRedirect?, _ ticket: UInt64) {
        // Ignoring a condition would close more connections than the caller has asked for.
        guard list.search.selector == nil else { return respond(ticket, .refused(.malformed)) }
        var count = 0
        let cursor = scan(list, hasCandidates: true) { session, _ in
            disconnect(session, redirect)
            count += 1
            return count < NodeRequestLimits.disconnectsMax
        }
        respond(ticket, cursor.map { .data(.removed(count, cursor: $0)) } ?? .refused(.malformed))
    }

    func disconnect(_ session: SessionHandle, _ redirect: AdminRedirect?) {
        guard let redirect else {
            return services.disconnect(
                session, .administrativeAction, .disconnect(.kicked(kicker: "administrator"))
            )
        }
        let reference = redirect.reference
        services.disconnect(
            session, redirect.isPermanent ? .serverMoved : .useAnotherServer,
            .disconnect(
                .serverRedirected(isPermanent: redirect.isPermanent, serverReference: reference)),
            serverReference: reference.isEmpty ? nil : Array(reference.utf8))
    }

    /// Calls `visit` for the live connections that the list admits, until it returns false or the
    /// cost reaches `NodeRequestLimits.scanMax`. Returns the next cursor, or nil if the list's
    /// cursor is invalid.
    private func scan(
        _ list: AdminList, hasCandidates: Bool, _ visit: (SessionHandle, _ cost: inout Int) -> Bool
    ) -> [UInt8]? {
        let own = services.address
        guard let cursor = AdminWorkerCursor(list.cursor),
            cursor.worker == own.worker || list.cursor.isEmpty
        else { return nil }
        guard list.presence != .offline, list.search.node ?? own.node == own.node else { return [] }
        if hasCandidates, let tenant = services.tenants.slot(of: list.tenant) {
            var (index, cost, goesOn) = (Int(cursor.cell), 0, true)
            while index < services.sessions.cellCount {
                guard goesOn, cost < NodeRequestLimits.scanMax else {
                    return AdminWorkerCursor(worker: own.worker, cell: UInt32(index)).bytes
                }
                if let session = services.sessions.session(at: index),
                    session.pointee.phase == .live,
                    session.pointee.tenant == tenant,
                    list.admits(session, services.sessions.certificates),
                    presents(session, list.search.certificate, &cost)
                {
                    goesOn = visit(session, &cost)
                }
                index += 1
                cost += 1
            }
        }
        let next = WorkerIndex(own.worker.rawValue + 1)
        let isLast = Int(next.rawValue) >= services.host.workers
        return isLast ? [] : AdminWorkerCursor(worker: next, cell: 0).bytes
    }

    /// What hashing a certificate and its twins costs, in cells of a scan.
    private static var certificateCost: Int { 32 }

    /// Whether a ban of the fingerprint would match the connection. An empty one matches all.
    private func presents(_ session: SessionHandle, _ fingerprint: [UInt8], _ cost: inout Int)
        -> Bool
    {
        guard !fingerprint.isEmpty else { return true }
        guard services.sessions.certificates[session.index] != nil,
            let der = services.port.encodedCertificate(of: session.pointee.connection)
        else { return false }
        cost += Self.certificateCost
        return CertificateFingerprints.all(of: der).contains(fingerprint)
    }

    private func subscriptions(
        _ session: SessionHandle, _ selector: SubscriptionSelector
    ) -> [AdminSubscription] {
        var selected: [AdminSubscription] = []
        for slot in session.pointee.filters.array where selected.count < NodeRequestLimits.pageMax {
            guard let filter = services.filters.filter(slot: slot).map({ [UInt8]($0.filter) }),
                selector.selects(filter),
                let subscriber = services.filters.subscriber(session: session.index, slot: slot)
            else { continue }
            selected.append(
                AdminSubscription(
                    filter: filter, options: SubscriptionOptions(rawValue: subscriber.options),
                    subscriptionID: subscriber.subscriptionID))
        }
        return selected + replays(of: session).filter { selector.selects($0.filter) }
    }
}

extension AdminList {
    /// Whether a connection has the client ID, user, address and certificate of the search.
    func admits(_ session: SessionHandle, _ certificates: CertificateExpiries) -> Bool {
        let clientID = session.pointee.names.clientID
        guard search.isExactID ? clientID.elementsEqual(pattern) : clientID.starts(with: pattern),
            search.user?.elementsEqual(session.pointee.names.principal) != false
        else { return false }
        if let end = search.certificateEnd, certificates[session.index] ?? end >= end {
            return false
        }
        guard let network = search.network else { return true }
        return session.pointee.peerAddress.map(network.contains) ?? false
    }
}

extension AdminSession {
    fileprivate init(_ session: SessionHandle, at address: WorkerAddress) {
        self.init(clientID: session.pointee.clientID)
        user = session.pointee.principal
        isOnline = true
        isStored = session.pointee.windows.isStored
        owner = Owner(address: address, token: session.token)
        node = address.node
        hasWill = session.pointee.flags.contains(.hasWill)
        subscriptionCount = UInt32(session.pointee.filters.count)
        queuedMessages = UInt32(session.pointee.windows.queue.count)
        queuedBytes = UInt64(session.pointee.windows.queue.byteCount)
    }
}
