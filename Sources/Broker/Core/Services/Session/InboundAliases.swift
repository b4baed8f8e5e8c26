/// The topic aliases that a client has set. Part of `SessionColdState`; bounded by the Topic Alias
/// Maximum of the connection.
struct InboundAliases {
    /// Topic names with their two length bytes, indexed by alias - 1. An entry is empty if its
    /// alias is not set.
    private var topics: [[UInt8]] = []

    var isEmpty: Bool { topics.isEmpty }

    /// The topic with its two length bytes; empty if the alias is not set. Aliases start at 1.
    subscript(alias: Int) -> [UInt8] { alias <= topics.count ? topics[alias - 1] : [] }

    mutating func set(_ alias: Int, to topic: UnsafeRawBufferPointer) {
        while topics.count < alias { topics.append([]) }
        topics[alias - 1] = [UInt8](topic)
    }
}
