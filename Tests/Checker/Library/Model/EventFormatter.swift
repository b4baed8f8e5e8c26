/// Formats events for a human reader: time, client and action.
///
/// It must see every event in order, to learn which client each connection number belongs to.
package struct EventFormatter {
    private var clients: [Int: String] = [:]

    package init() {}

    /// Records the client of a new connection. Call it with every event, before `tell`.
    package mutating func follow(_ event: Event) {
        guard case .connect(let connect) = event.action else { return }
        let tenant = connect.tenant.isEmpty ? "" : "\(connect.tenant)/"
        clients[event.connection] = "\(tenant)\(connect.client) #\(event.connection)"
    }

    /// `   1.250000 s  pump-1 #4        publishes m17 to a/b, QoS 1`
    package func tell(_ event: Event) -> String {
        let micros = String(event.time % 1_000_000)
        let time =
            "\(event.time / 1_000_000)." + String(repeating: "0", count: 6 - micros.count) + micros
        let who = event.connection == 0 ? "broker" : clients[event.connection] ?? "?"
        return padded(time, 12, isRight: true) + " s  " + padded(who, 16) + "  "
            + text(event.action)
    }

    private func padded(_ text: String, _ width: Int, isRight: Bool = false) -> String {
        let space = String(repeating: " ", count: max(0, width - text.count))
        return isRight ? space + text : text + space
    }

    private func text(_ action: Action) -> String {
        switch action {
        case .connect(let connect): text(connect)
        case .connected(let isResumed):
            isResumed ? "is connected to its old session" : "is connected with a new session"
        case .refused: "is refused"
        case .abort: "closes the connection"
        case .closed: "finds the connection closed"
        case .disconnect(_, let keepsWill):
            "disconnects" + (keepsWill ? " and wants its will published" : "")
        case .subscribe(let subscribe): text(subscribe)
        case .unsubscribe(_, let filter): "unsubscribes from \(filter)"
        case .publish(let publish): "publishes " + text(publish)
        case .ok(let id, _): "\(id) is acknowledged"
        case .fail(let id): "\(id) is refused"
        case .unknown(let id): "\(id) has an unknown outcome"
        case .deliver(let delivery): text(delivery)
        case .acknowledge(let id): "acknowledges \(id)"
        case .revoke(let permission): "\(permission.client) may not read \(permission.filter)"
        case .grant(let permission): "\(permission.client) may read \(permission.filter) again"
        case .drop(let drop):
            "drops \(drop.id) for \(drop.client.isEmpty ? "all" : drop.client): \(drop.reason)"
        case .bounds: "has new bounds"
        case .settled: "all is settled"
        }
    }

    private func text(_ connect: Connect) -> String {
        let session = connect.isClean ? "a new session" : "its session"
        let expiry =
            connect.expiry == .max ? ", never to expire" : ", to expire after \(connect.expiry) s"
        let will = connect.will.map { ", with the will \(text($0))" } ?? ""
        let delay = connect.willDelay > 0 ? " after \(connect.willDelay) s" : ""
        return "connects for \(session)\(expiry)\(will)\(delay)"
    }

    private func text(_ subscribe: Subscribe) -> String {
        "subscribes to \(subscribe.filter), QoS \(subscribe.qos)"
            + (subscribe.isNoLocal ? ", no local" : "")
            + (subscribe.keepsFlag ? ", retain as published" : "")
            + (subscribe.wantsRetained ? "" : ", no retained messages")
            + (subscribe.identifier == 0 ? "" : ", identifier \(subscribe.identifier)")
    }

    private func text(_ publish: Publish) -> String {
        let what = publish.isEmpty ? " (empty)" : ""
        let retained = publish.isRetained ? ", retained" : ""
        return "\(publish.id)\(what) to \(publish.topic), QoS \(publish.qos)\(retained)"
    }

    private func text(_ delivery: Delivery) -> String {
        let flags =
            (delivery.isRetained ? ", retained" : "") + (delivery.isDuplicate ? ", DUP" : "")
            + (delivery.identifiers.isEmpty ? "" : ", identifiers \(delivery.identifiers)")
        return "gets \(delivery.id) from \(delivery.topic), QoS \(delivery.qos)\(flags)"
    }
}
