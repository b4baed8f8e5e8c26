/// An event and its payload.
///
/// An `Event` value is built only if a sink wants its kind. Counting does not need one; see
/// `EventQueue`.
public enum Event: Equatable, Sendable {
    case channel(ChannelEvent)
    case connection(ConnectionEvent)
    case disconnect(DisconnectEvent)
    case packet(PacketEvent)
    case publish(PublishEvent)
    case retain(RetainEvent)
    case push(PushEvent)
    case access(AccessEvent)
    case dist(DistEvent)
    case session(SessionEvent)
    case node(NodeEvent)

    public var kind: EventKind {
        switch self {
        case .channel(let event): event.kind
        case .connection(let event): event.kind
        case .disconnect(let event): event.kind
        case .packet(let event): event.kind
        case .publish(let event): event.kind
        case .retain(let event): event.kind
        case .push(let event): event.kind
        case .access(let event): event.kind
        case .dist(let event): event.kind
        case .session(let event): event.kind
        case .node(let event): event.kind
        }
    }

    /// The payload as named values, for sinks that handle events generically.
    public var fields: [(name: String, value: EventValue)] {
        switch self {
        case .channel(let event): EventValue.fields(ofCase: event)
        case .connection(let event): EventValue.fields(ofCase: event)
        case .disconnect(let event): EventValue.fields(ofCase: event)
        case .packet(let event): EventValue.fields(ofCase: event)
        case .publish(let event): EventValue.fields(ofCase: event)
        case .retain(let event): EventValue.fields(ofCase: event)
        case .push(let event): EventValue.fields(ofCase: event)
        case .access(let event): EventValue.fields(ofCase: event)
        case .dist(let event): EventValue.fields(ofCase: event)
        case .session(let event): EventValue.fields(ofCase: event)
        case .node(let event): event.fields
        }
    }
}

typealias EventField = (name: String, value: EventValue)

/// The value of one payload field.
public enum EventValue: Equatable, Sendable {
    case text(String)
    case number(Int)
    case flag(Bool)
    case list([String])

    /// The value as JSON.
    public var json: String {
        switch self {
        case .text(let text): text.quotedForJSON
        case .number(let number): String(number)
        case .flag(let flag): flag ? "true" : "false"
        case .list(let items): "[" + items.map(\.quotedForJSON).joined(separator: ",") + "]"
        }
    }

    /// The value as it appears in a log line, escaped to prevent log injection.
    public var logText: String {
        switch self {
        case .text(let text): text.quotedForLog
        case .number(let number): String(number)
        case .flag(let flag): flag ? "yes" : "no"
        case .list(let items): "[" + items.map(\.quotedForLog).joined(separator: " ") + "]"
        }
    }

    var withoutCredentials: EventValue {
        switch self {
        case .text(let text): .text(CredentialMask.apply(to: text))
        case .list(let items): .list(items.map(CredentialMask.apply(to:)))
        case .number, .flag: self
        }
    }

    var truncatedForLog: EventValue {
        switch self {
        case .text(let text): .text(text.truncatedForLog)
        case .list(let items): .list(items.map(\.truncatedForLog))
        case .number, .flag: self
        }
    }
}

/// The client that an event concerns.
public struct EventSubject: Equatable, Sendable {
    public var user: String
    public var clientID: String
    /// The client's address and port, or empty.
    public var peer: String
    /// The name of the listener that accepted the connection, or empty.
    public var listener = ""

    public init(user: String, clientID: String, peer: String) {
        self.user = user
        self.clientID = clientID
        self.peer = peer
    }
}

extension String {
    /// The maximum number of Unicode scalars that a log line shows of one value. A client ID can
    /// have 65,535.
    private static let loggedScalarsMax = 1_024

    /// Credentials are hidden first, because a truncated one would not be recognized.
    fileprivate var truncatedForLog: String {
        let text = CredentialMask.apply(to: self)
        let shown = text.unicodeScalars.prefix(Self.loggedScalarsMax)
        return shown.endIndex == text.unicodeScalars.endIndex ? text : String(shown) + "..."
    }

    /// The text in single quotes, escaped so that it cannot end the quotes or the line.
    var quotedForLog: String {
        var quoted = "'"
        for scalar in truncatedForLog.escapedForLog.unicodeScalars {
            if scalar == "'" { quoted += "\\" }
            quoted.unicodeScalars.append(scalar)
        }
        return quoted + "'"
    }
}
