/// An incremental parser from history text to events.
///
/// The parser is strict. It throws an error with the line number on an unknown verb, an unknown,
/// missing or repeated key, a value out of range, or a decreasing time. It buffers at most one
/// incomplete line.
package struct HistoryReader {
    package private(set) var lineNumber = 0
    private var unfinished: [UInt8] = []
    private var fields = FieldTable()
    private var time: UInt64 = 0

    package init() {}

    /// Consumes the next bytes, and calls `take` with the event of each line that they complete.
    package mutating func receive(
        _ bytes: [UInt8], _ take: (Event) throws(HistoryError) -> Void
    ) throws(HistoryError) {
        var start = 0
        while let end = bytes[start...].firstIndex(of: 10) {
            if unfinished.isEmpty {
                try read(bytes[start..<end], take)
            } else {
                unfinished += bytes[start..<end]
                let line = unfinished
                unfinished.removeAll(keepingCapacity: true)
                try read(line[...], take)
            }
            start = end + 1
        }
        unfinished += bytes[start...]
    }

    /// Ends the input. Any buffered bytes must form a complete line.
    package mutating func close(
        _ take: (Event) throws(HistoryError) -> Void
    ) throws(HistoryError) {
        if !unfinished.isEmpty { try receive([10], take) }
        if lineNumber == 0 { throw located(HistoryError("empty: no history")) }
    }

    /// Parses a whole history.
    package static func events(_ text: String) throws(HistoryError) -> [Event] {
        var reader = HistoryReader()
        var events: [Event] = []
        try reader.receive(Array(text.utf8)) { events.append($0) }
        try reader.close { events.append($0) }
        return events
    }

    private func located(_ error: HistoryError) -> HistoryError {
        var error = error
        if error.line == 0 { error.line = max(lineNumber, 1) }
        return error
    }

    private mutating func read(
        _ line: ArraySlice<UInt8>, _ take: (Event) throws(HistoryError) -> Void
    ) throws(HistoryError) {
        lineNumber += 1
        do throws(HistoryError) {
            if lineNumber == 1 {
                guard line.elementsEqual(HistoryWriter.header.utf8) else {
                    throw HistoryError("the first line is not \"\(HistoryWriter.header)\"")
                }
            } else if line.first != UInt8(ascii: "#") {
                try take(event(line))
            }
        } catch { throw located(error) }
    }

    private mutating func event(_ line: ArraySlice<UInt8>) throws(HistoryError) -> Event {
        try fields.read(line)
        let time = try fields.word("time", FieldTable.number)
        let connection = try fields.word("connection", FieldTable.number)
        guard time >= self.time else { throw HistoryError("time goes back") }
        guard connection <= Int32.max else { throw HistoryError("connection is out of range") }
        self.time = time
        let verb = try fields.word("verb", FieldTable.text)
        let action = try action(verb)
        try fields.close()
        return Event(time: time, connection: Int(connection), action)
    }

    private mutating func action(_ verb: String) throws(HistoryError) -> Action {
        switch verb {
        case "deliver": return .deliver(try delivery())
        case "publish":
            let id = try fields.id()
            return .publish(try publish(id, prefix: ""))
        case "ok":
            let id = try fields.id()
            return .ok(id: id, qos: fields.has("qos") ? try fields.qos("qos") : nil)
        case "ack": return .acknowledge(id: try fields.id())
        case "fail": return .fail(id: try fields.id())
        case "unknown": return .unknown(id: try fields.id())
        case "connect": return .connect(try connect())
        case "connected": return .connected(isResumed: try fields.flag("resumed"))
        case "refused": return .refused
        case "abort": return .abort
        case "closed": return .closed
        case "disconnect":
            return .disconnect(id: try fields.id(), keepsWill: try fields.flag("will"))
        case "subscribe": return .subscribe(try subscribe())
        case "unsubscribe":
            return .unsubscribe(id: try fields.id(), filter: try fields.needed("filter"))
        case "revoke": return .revoke(try permission())
        case "grant": return .grant(try permission())
        case "drop": return .drop(try drop())
        case "bounds": return .bounds(try bounds())
        case "settled": return .settled
        default: throw HistoryError("unknown verb \(verb)")
        }
    }

    private mutating func connect() throws(HistoryError) -> Connect {
        var connect = Connect(
            tenant: try fields.text("tenant"), client: try fields.needed("client"))
        connect.isClean = try fields.flag("clean", usual: true)
        connect.expiry = try fields.number("expiry")
        connect.keepAlive = try fields.number("keepalive")
        guard fields.has("will") else { return connect }
        connect.will = try publish(try fields.needed("will"), prefix: "will-")
        connect.willDelay = try fields.number("will-delay")
        return connect
    }

    private mutating func subscribe() throws(HistoryError) -> Subscribe {
        var subscribe = Subscribe(
            id: try fields.id(), filter: try fields.needed("filter"), qos: try fields.qos("qos"))
        subscribe.isNoLocal = try fields.flag("no-local")
        subscribe.wantsRetained = try fields.flag("retained", usual: true)
        subscribe.keepsFlag = try fields.flag("as-published")
        subscribe.identifier = try fields.number("identifier")
        return subscribe
    }

    private mutating func publish(
        _ id: String, prefix: String
    ) throws(HistoryError) -> Publish {
        var publish = Publish(
            id: id, topic: try fields.needed(prefix + "topic"),
            qos: try fields.qos(prefix + "qos"))
        publish.isRetained = try fields.flag(prefix + "retain")
        publish.isEmpty = try fields.flag(prefix + "empty")
        publish.expiry = try fields.number(prefix + "expiry")
        publish.content = try content(prefix: prefix)
        return publish
    }

    private mutating func content(prefix: String) throws(HistoryError) -> Content {
        var content = Content()
        content.payload = try fields.text(prefix + "payload")
        content.properties = try fields.text(prefix + "properties")
        return content
    }

    private mutating func delivery() throws(HistoryError) -> Delivery {
        var delivery = Delivery(
            id: try fields.id(), topic: try fields.needed("topic"), qos: try fields.qos("qos"))
        delivery.isRetained = try fields.flag("retain")
        delivery.isDuplicate = try fields.flag("dup")
        delivery.content = try content(prefix: "")
        delivery.identifiers = try fields.numbers("identifiers")
        return delivery
    }

    private mutating func permission() throws(HistoryError) -> Permission {
        Permission(
            id: try fields.id(), tenant: try fields.text("tenant"),
            client: try fields.needed("client"), filter: try fields.needed("filter"))
    }

    private mutating func drop() throws(HistoryError) -> Drop {
        Drop(
            id: try fields.id(), tenant: try fields.text("tenant"),
            client: try fields.text("client"), reason: try fields.needed("reason"))
    }

    private mutating func bounds() throws(HistoryError) -> Bounds {
        var bounds = Bounds()
        bounds.expiry = try fields.number("expiry", usual: bounds.expiry)
        bounds.revoke = try fields.number("revoke", usual: bounds.revoke)
        bounds.will = try fields.number("will", usual: bounds.will)
        bounds.limbo = try fields.number("limbo", usual: bounds.limbo)
        bounds.fence = try fields.number("fence", usual: bounds.fence)
        bounds.isFaultless = try fields.flag("faultless")
        return bounds
    }
}
