/// Formats events as text, one per line. `Tests/Checker/README.md` describes the format.
package enum HistoryWriter {
    /// The first line of every history.
    package static let header = "apus-history 1"

    package static func text(_ events: some Sequence<Event>) -> String {
        events.reduce(into: header + "\n") { $0 += line($1) + "\n" }
    }

    /// Formats one event, without a line terminator.
    package static func line(_ event: Event) -> String {
        var line = Line(text: "\(event.time) \(event.connection)")
        write(event.action, to: &line)
        return line.text
    }

    /// Builds a line. Values that equal their defaults are omitted.
    private struct Line {
        var text: String

        mutating func verb(_ verb: String, _ id: String? = nil) {
            text += " " + verb
            if let id { text += " " + HistoryWriter.escaped(id) }
        }
        mutating func add(_ key: String, _ value: String) {
            if !value.isEmpty { text += " \(key)=\(HistoryWriter.escaped(value))" }
        }
        mutating func add(_ key: String, _ value: UInt64, unless usual: UInt64 = 0) {
            if value != usual { text += " \(key)=\(value == .max ? "never" : "\(value)")" }
        }
        mutating func add(_ key: String, _ value: Bool, unless usual: Bool = false) {
            if value != usual { text += " \(key)=\(value ? 1 : 0)" }
        }
    }

    private static func write(_ action: Action, to line: inout Line) {
        switch action {
        case .connect(let connect): write(connect, to: &line)
        case .connected(let isResumed):
            line.verb("connected")
            line.add("resumed", isResumed)
        case .refused: line.verb("refused")
        case .abort: line.verb("abort")
        case .closed: line.verb("closed")
        case .disconnect(let id, let keepsWill):
            line.verb("disconnect", id)
            line.add("will", keepsWill)
        case .subscribe(let subscribe): write(subscribe, to: &line)
        case .unsubscribe(let id, let filter):
            line.verb("unsubscribe", id)
            line.add("filter", filter)
        case .publish(let publish):
            line.verb("publish", publish.id)
            write(publish, prefix: "", to: &line)
        case .ok(let id, let qos):
            line.verb("ok", id)
            if let qos { line.add("qos", UInt64(qos), unless: .max) }
        case .fail(let id): line.verb("fail", id)
        case .unknown(let id): line.verb("unknown", id)
        case .deliver(let delivery): write(delivery, to: &line)
        case .acknowledge(let id): line.verb("ack", id)
        case .revoke(let permission): write("revoke", permission, to: &line)
        case .grant(let permission): write("grant", permission, to: &line)
        case .drop(let drop):
            line.verb("drop", drop.id)
            line.add("tenant", drop.tenant)
            line.add("client", drop.client)
            line.add("reason", drop.reason)
        case .bounds(let bounds): write(bounds, to: &line)
        case .settled: line.verb("settled")
        }
    }

    private static func write(_ connect: Connect, to line: inout Line) {
        line.verb("connect")
        line.add("tenant", connect.tenant)
        line.add("client", connect.client)
        line.add("clean", connect.isClean, unless: true)
        line.add("expiry", connect.expiry)
        line.add("keepalive", connect.keepAlive)
        guard let will = connect.will else { return }
        line.add("will", will.id)
        write(will, prefix: "will-", to: &line)
        line.add("will-delay", connect.willDelay)
    }

    private static func write(_ subscribe: Subscribe, to line: inout Line) {
        line.verb("subscribe", subscribe.id)
        line.add("filter", subscribe.filter)
        line.add("qos", UInt64(subscribe.qos))
        line.add("no-local", subscribe.isNoLocal)
        line.add("retained", subscribe.wantsRetained, unless: true)
        line.add("as-published", subscribe.keepsFlag)
        line.add("identifier", subscribe.identifier)
    }

    private static func write(_ publish: Publish, prefix: String, to line: inout Line) {
        line.add(prefix + "topic", publish.topic)
        line.add(prefix + "qos", UInt64(publish.qos))
        line.add(prefix + "retain", publish.isRetained)
        line.add(prefix + "empty", publish.isEmpty)
        line.add(prefix + "expiry", publish.expiry)
        write(publish.content, prefix: prefix, to: &line)
    }

    private static func write(_ content: Content, prefix: String, to line: inout Line) {
        line.add(prefix + "payload", content.payload)
        line.add(prefix + "properties", content.properties)
    }

    private static func write(_ delivery: Delivery, to line: inout Line) {
        line.verb("deliver", delivery.id)
        line.add("topic", delivery.topic)
        line.add("qos", UInt64(delivery.qos))
        line.add("retain", delivery.isRetained)
        line.add("dup", delivery.isDuplicate)
        write(delivery.content, prefix: "", to: &line)
        line.add("identifiers", delivery.identifiers.map { "\($0)" }.joined(separator: ","))
    }

    private static func write(_ verb: String, _ permission: Permission, to line: inout Line) {
        line.verb(verb, permission.id)
        line.add("tenant", permission.tenant)
        line.add("client", permission.client)
        line.add("filter", permission.filter)
    }

    private static func write(_ bounds: Bounds, to line: inout Line) {
        line.verb("bounds")
        line.add("expiry", bounds.expiry, unless: Bounds().expiry)
        line.add("revoke", bounds.revoke, unless: Bounds().revoke)
        line.add("will", bounds.will, unless: Bounds().will)
        line.add("limbo", bounds.limbo, unless: Bounds().limbo)
        line.add("fence", bounds.fence, unless: Bounds().fence)
        line.add("faultless", bounds.isFaultless)
    }

    /// Percent-encodes spaces, control characters, `%` and `=`.
    static func escaped(_ value: String) -> String {
        guard value.utf8.contains(where: isEscaped) else { return value }
        let digits = Array("0123456789ABCDEF".utf8)
        var bytes: [UInt8] = []
        for byte in value.utf8 {
            if isEscaped(byte) {
                bytes += [UInt8(ascii: "%"), digits[Int(byte >> 4)], digits[Int(byte & 15)]]
            } else {
                bytes.append(byte)
            }
        }
        return String(decoding: bytes, as: UTF8.self)
    }

    private static func isEscaped(_ byte: UInt8) -> Bool {
        byte <= 0x20 || byte == 0x7F || byte == UInt8(ascii: "%") || byte == UInt8(ascii: "=")
    }
}
