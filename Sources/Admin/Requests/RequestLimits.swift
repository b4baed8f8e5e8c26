/// The limits of the requests that wait for the reply of a device.
package struct RequestLimits: Sendable {
    /// A request holds an HTTP connection and an entry of the table while it waits.
    package var timeoutSecondsMax = 60.0
    /// The entries of the table. Each has a connection.
    package var entriesMax = 16_384
    /// The entries that need no descriptors of clients, because the node's reserve covers them.
    package var entriesMin = AdminLimits.sharedRequestsMax
    /// The memory of the HTTP requests, and that of the replies which callers have not yet read.
    package var requestBytesMax = 128 << 20
    package var replyBytesMax = 64 << 20
    /// The commands that are being published, of all tenants and of one. With the other users of
    /// the gateway, that stays below `NodeRequestLimits.openMax`.
    package var publishesMax = 256
    package var tenantPublishesMax = 64
    /// A caller that has closed its side of the connection has probably gone, but may still read.
    /// Only this many such requests of one owner go on waiting.
    package var halfClosedMax = 64
    /// The memory of all connections without an entry: 8,192 of them, or 2,048 with TLS.
    package var loanBytesMax = 64 << 20

    /// How many descriptors the entries may take from MQTT clients, and where to report their use.
    package var descriptorRoom: @Sendable () -> Int = { .max }
    package var reportDescriptors: @Sendable (Int) -> Void = { _ in }
    /// Where to report the descriptors of other connections, which give way to clients and entries.
    package var reportRecallableDescriptors: @Sendable (Int) -> Void = { _ in }

    package init() {}
}
