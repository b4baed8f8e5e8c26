import Base
import Inbox
import MQTT
import NodeAPI
import Policy

/// Completes a SUBSCRIBE or UNSUBSCRIBE: sends SUBACK or UNSUBACK once every response has arrived.
extension SubscriptionHandler {
    func arrived(_ task: SubscribeTask) {
        task.waiting -= 1
        guard task.waiting == 0 else { return }
        services.subscribing.release(&task.charge)
        task.settleRepeats()
        removeRejectedFilters(task)
        if let ticket = task.admin {
            if task.isSubscribe {
                services.withSession(task.session) { session in
                    groupHandler.grantJoined(task, session)
                }
            }
            return finishAdmin(ticket, task)
        }
        let refused = task.refusedByGroup
        // The connection is gone, so no SUBACK can report the rejection, so the session joins the
        // group anyway.
        if services.find(task.session) == nil { services.deferIntents(task, refused) }
        // If this node is lost before it sends the retained messages, open intents restart them.
        let awaitsReplays = task.isSubscribe && refused.isEmpty
        if !awaitsReplays { replayer.completeIntents(task) }
        defer { if task.replaying == 0 { replayer.completeIntents(task) } }
        services.withSession(task.session) { session in
            if refused.isEmpty {
                respond(task.origin.map(task.settle) ?? task, session)
            } else {
                rollBackRejected(refused, of: task, session)
            }
        }
    }

    /// Removes the filters that a full group rejected from a persistent session's inbox, before
    /// SUBACK reports the rejection.
    private func rollBackRejected(
        _ refused: [Int], of task: SubscribeTask, _ session: SessionHandle
    ) {
        let removal = SubscribeTask(
            session: task.session, packetID: task.packetID, isSubscribe: false)
        removal.origin = task
        removal.entries = refused.map {
            SubscribeTask.Entry(
                filter: task.entries[$0].filter, options: SubscriptionOptions(rawValue: 0),
                code: .success)
        }
        removeSubscriptions(removal, Array(removal.entries.indices), session)
    }

    func respond(_ task: SubscribeTask, _ session: SessionHandle) {
        if task.isAutomatic { return subscribedAutomatically(task, session) }
        let version = session.pointee.windows.version
        let hasFailed = task.entries.contains { $0.code == .implementationSpecificError }
        if hasFailed, version != .v5 {
            // An MQTT 3.x UNSUBACK would report success, and a SUBACK a denial, which clients do
            // not retry. After a disconnect they try again.
            reportRefusedFilters(task, session)
            let request = task.isSubscribe ? "subscribe" : "unsubscribe"
            services.closeConnection(session, .disconnect(.inboxTransientError(reason: request)))
            return
        }
        let limit = Int(session.pointee.packetSizeMax)
        let isSent = task.forEachPacket { packetID, entries in
            let packet = SubackPacket(packetID: packetID, reasonCodes: entries.map(\.code))
            return services.send(session) {
                packet.encode(
                    task.isSubscribe ? .suback : .unsuback, version, limit: limit, into: &$0)
            }
        }
        guard isSent else {
            services.disconnect(
                session, .implementationSpecificError,
                .disconnect(.protocolViolation(statement: "response exceeds Maximum Packet Size")))
            return
        }
        startDeliveries(of: task, session)
    }

    /// Follows the response, which for automatic subscriptions is CONNACK.
    func startDeliveries(of task: SubscribeTask, _ session: SessionHandle) {
        reportResponse(task, session)
        reportRefusedFilters(task, session)
        if task.isSubscribe { groupHandler.grantJoined(task, session) }
        streams?.start(task, session)
        // Send the retained messages right after the SUBACK, before reading more input, as far as
        // the client can accept them immediately.
        task.replaying = 1
        let changed = task.entries.filter {
            !$0.code.isFailure && (!task.isSubscribe || replayer.mayReplay($0, session))
        }
        if session.pointee.flags.contains(.replays) {
            replayer.cancelReplays(of: Set(changed.map(\.filter)), session)
        }
        if task.isSubscribe { replayer.startReplays(changed, task, session) }
        replayer.replaySettled(task, session)
    }

    /// Logs the rejected filters, except those that the access rules denied, which
    /// `reportDisallowed` has logged.
    func reportRefusedFilters(_ task: SubscribeTask, _ session: SessionHandle) {
        for at in task.entries.indices where task.entries[at].code.isFailure {
            let entry = task.entries[at]
            guard entry.code != .notAuthorized else { continue }
            let exhausted = task.refusedFor ?? task.exhausted
            let cause =
                entry.prefixed?.refusal.map { EventCause($0) }
                ?? EventCause.filterRefusal(entry.code, exhausted: exhausted)
            services.report(.subscribeRefused, session, because: cause) {
                .packet(
                    .subscribeRefused(
                        packetType: task.isSubscribe ? "SUBSCRIBE" : "UNSUBSCRIBE",
                        filter: String(decoding: entry.filter, as: UTF8.self),
                        code: entry.code.logText))
            }
        }
    }

    private func reportResponse(_ task: SubscribeTask, _ session: SessionHandle) {
        services.raiseSubscriptionChange(task, session)
        _ = task.forEachPacket { packetID, entries in
            var filters: [String] { entries.map { String(decoding: $0.filter, as: UTF8.self) } }
            if task.isSubscribe {
                services.report(.subAcked, session) {
                    .packet(
                        .subAcked(
                            packetID: Int(packetID), filters: filters,
                            granted: entries.map { "\($0.code.rawValue)" }))
                }
            } else {
                services.report(.unsubAcked, session) {
                    .packet(.unsubAcked(packetID: Int(packetID), filters: filters))
                }
            }
            return true
        }
    }

    /// Responds to an administrator's subscription change after its routes were updated or
    /// rejected.
    private func finishAdmin(_ ticket: UInt64, _ task: SubscribeTask) {
        guard let entry = task.entries.first else { return }
        if !entry.code.isFailure, entry.code != .noSubscriptionExisted {
            let qos = entry.grantedQoS
            services.callUp {
                $0.respondToAdmin(
                    ticket,
                    task.isSubscribe ? .subscribed(maximumQoS: qos, isNew: entry.isNew) : .done)
            }
        } else if entry.code == .quotaExceeded {
            let isFull = services.find(task.session).map {
                $0.pointee.filters.count
                    >= services.tenants[$0.pointee.tenant].pointee.settings
                    .topicFiltersPerSessionMax
            }
            services.callUp {
                $0.respondToAdmin(
                    ticket, .refused(isFull == true ? .sessionFiltersFull : .quotaExceeded))
            }
        } else if entry.code == .noSubscriptionExisted {
            services.callUp { $0.respondToAdmin(ticket, .refused(.notFound)) }
        } else {
            services.callUp { $0.respondToAdmin(ticket, .refused(.unavailable)) }
        }
    }

    func joined(_ task: SubscribeTask, _ position: Int, _ status: InboxStatus?) {
        if status != .ok {
            task.entries[position].code =
                status == .quotaExceeded ? .quotaExceeded : .unspecifiedError
        }
        arrived(task)
    }
}
