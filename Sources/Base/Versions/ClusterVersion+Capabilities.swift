/// What the versions after the oldest supported one permit. Code asks for one of these, and
/// compares no version with a constant.
extension ClusterVersion {
    // MARK: Version 10

    /// A search for sessions may name the certificate of their connection.
    @inlinable package var searchesByCertificate: Bool { self >= .confinement }
    /// A resumed session moves its subscriptions to the mount point of its new connection.
    @inlinable package var movesMountPoints: Bool { self >= .confinement }
    /// A finished purge leaves a record that refuses the tenant's logins.
    @inlinable package var remembersDeletedTenants: Bool { self >= .confinement }
    /// A delayed will or message stores its client's whole identity.
    @inlinable package var storesWholeIdentity: Bool { self >= .confinement }
    /// The cluster stores that it requires logins.
    @inlinable package var storesLoginRequirement: Bool { self >= .confinement }
    /// A session stores its connection's largest window, which bounds what may have been sent.
    @inlinable package var boundsSentByWindow: Bool { self >= .confinement }
    /// Messages that were stored before a sink changed keep its old selection.
    @inlinable package var keepsSinkSelection: Bool { self >= .confinement }
    /// The API learns whether a receiver has taken its message, with or without a key.
    @inlinable package var reportsDroppedPublishes: Bool { self >= .confinement }
    /// A retained message says whether a copy has stored it.
    @inlinable package var marksCopiedRetained: Bool { self >= .confinement }
    /// The route changes of one request share a command in each range.
    @inlinable package var joinsRouteChanges: Bool { self >= .confinement }
    /// A node fetches a large record in parts, once it has charged the memory.
    @inlinable package var pullsLargeRecords: Bool { self >= .confinement }
    /// The state store divides a large value into several rows.
    @inlinable package var dividesLargeValues: Bool { self >= .confinement }
    /// One query finds which of many topics have a retained message.
    @inlinable package var probesRetained: Bool { self >= .confinement }
    /// A sink may serve all tenants, with one queue in each.
    @inlinable package var hasSinksForAllTenants: Bool { self >= .confinement }
    /// A group keeps what a former member has taken, until it knows that the member has it.
    @inlinable package var settlesTransfers: Bool { self >= .confinement }
}
