/// An event with its context (time, tenant, client and cause), as delivered to sinks.
public struct EventRecord: Equatable, Sendable {
    /// The messages that were dropped with an event.
    public struct Drop: Equatable, Sendable {
        public var reason: DropReason
        public var count: Int

        public init(reason: DropReason, count: Int) {
            self.reason = reason
            self.count = count
        }
    }

    /// Wall-clock time in milliseconds since 1970.
    public var milliseconds: UInt64
    /// The tenant's name, or empty if the event concerns the whole node.
    public var tenant: String
    /// The client, or nil if the event does not concern a single client.
    public var subject: EventSubject?
    public var event: Event
    public var cause: EventCause?
    /// Each dropped message is counted in exactly one record.
    public var drop: Drop?
    /// The number of events that this record represents. Greater than 1 after folding.
    package var count = 1
    /// True if the folded events also concern clients other than `subject`.
    package var isOfSeveralClients = false
    /// True if the event is part of normal operation or is also reported by another event. Routine
    /// events are logged at level info.
    package var isRoutine = false

    public init(
        milliseconds: UInt64, tenant: String, subject: EventSubject?, event: Event
    ) {
        self.milliseconds = milliseconds
        self.tenant = tenant
        self.subject = subject
        self.event = event
    }

    /// The name in the log. It is that of `event.kind`, unless the event is newer than its enum.
    public var name: String { cause?.eventName ?? event.kind.name }

    package var level: EventLevel { isRoutine ? .info : event.kind.row.level }

    /// Folds `events` more events into this record. Together they dropped `dropped` messages.
    mutating func fold(events: Int, dropped: Int) {
        count += events
        drop?.count += dropped
    }

    /// The user without credentials. The client of a channel event has not been admitted.
    private var shownUser: String {
        let user = subject?.user ?? ""
        guard case .channel = event else { return CredentialMask.apply(to: user) }
        return CredentialMask.apply(toRefusedName: user)
    }

    /// The fields of the event, then those of the drop and of the cause.
    private var fields: [(name: String, value: EventValue)] {
        var fields = event.fields
        if let drop {
            fields.removeAll { $0.name == "dropCount" }
            if !fields.contains(where: { $0.name == "reason" }) {
                fields.append(("reason", .text(drop.reason.name)))
            }
            fields.append(("dropCount", .number(drop.count)))
        }
        guard let cause else { return fields }
        if !fields.contains(where: { $0.value == .text(cause.text) }) {
            fields.append(("detail", .text(cause.text)))
        }
        if !cause.options.isEmpty {
            fields.append(("option", .text(cause.options.joined(separator: " "))))
        }
        return fields
    }

    /// The record as one log line, without line breaks or control characters.
    public var logLine: String {
        var line = name
        if !tenant.isEmpty { line += " tenant=" + tenant.escapedForLog }
        if let subject {
            line += " client=" + subject.clientID.quotedForLog
            if !subject.user.isEmpty { line += " user=" + shownUser.quotedForLog }
            if !subject.peer.isEmpty { line += " peer=" + subject.peer.escapedForLog }
            if !subject.listener.isEmpty { line += " listener=" + subject.listener.escapedForLog }
        }
        for field in fields { line += " " + field.name + "=" + field.value.logText }
        return line
    }

    /// Every value of `logLine` under its name, for the JSON log. Texts are truncated as in the
    /// line.
    package var logFields: [(name: String, value: EventValue)] {
        var context: [(name: String, text: String)] = [("tenant", tenant)]
        if let subject {
            context += [
                ("client", subject.clientID), ("user", shownUser), ("peer", subject.peer),
                ("listener", subject.listener),
            ]
        }
        var all: [(name: String, value: EventValue)] = [("event", .text(name))]
        for (name, text) in context where !text.isEmpty || name == "client" {
            all.append((name, .text(text)))
        }
        all += fields
        if count > 1 { all.append(("eventCount", .number(count))) }
        if count > 1, isOfSeveralClients { all.append(("severalClients", .flag(true))) }
        return all.map { ($0.name, $0.value.truncatedForLog) }
    }

    /// The record as one JSON object.
    public var json: String {
        var object = JSONObjectWriter()
        object.add("time", number: milliseconds)
        object.add("type", name)
        object.add("tenant", tenant)
        if let subject {
            object.add("client", CredentialMask.apply(to: subject.clientID))
            object.add("user", shownUser)
            object.add("peer", subject.peer)
            object.add("listener", subject.listener)
        }
        for field in fields {
            object.add(field.name, json: field.value.withoutCredentials.json.utf8)
        }
        return object.text
    }
}
