/// The optional state of a record. The object is allocated when the first part is set and freed
/// when the last part is cleared.
final class SessionParts {
    var queue: SessionQueue?
    var extras: SessionExtras?
    /// Leader only: the online members of a group's inbox and their leases.
    var leases: GroupLeases?
    /// The index of the record, for use by an in-flight read. -1 once the record no longer needs
    /// the result.
    var session: Int32 = -1

    /// Returns a copy for a record that moves to another table. An in-flight read keeps the
    /// original, which no longer refers to a record.
    func moved() -> SessionParts {
        let parts = SessionParts()
        (parts.queue, parts.extras) = (queue, extras)
        parts.leases = leases
        return parts
    }

    var isEmpty: Bool { queue == nil && extras == nil && leases == nil }
}

extension Session {
    var queue: SessionQueue? {
        get { parts?.queue }
        set { change(newValue != nil) { $0.queue = newValue } }
    }

    var extras: SessionExtras? {
        get { parts?.extras }
        set { change(newValue != nil) { $0.extras = newValue } }
    }

    var leases: GroupLeases? {
        get { parts?.leases }
        set { change(newValue != nil) { $0.leases = newValue } }
    }

    private mutating func change(_ isAddition: Bool, _ body: (SessionParts) -> Void) {
        guard isAddition || parts != nil else { return }
        let parts = parts ?? SessionParts()
        body(parts)
        if parts.isEmpty { parts.session = -1 }
        self.parts = parts.isEmpty ? nil : parts
    }
}
