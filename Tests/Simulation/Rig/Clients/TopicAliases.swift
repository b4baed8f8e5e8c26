/// The topic aliases of one connection of a `RigClient`, in both directions.
struct TopicAliases {
    private var sent: [String: UInt16] = [:]
    private var received: [UInt16: String] = [:]

    /// The topic and the alias to send. The first `limit` topics get an alias, and others get 0.
    mutating func shorten(_ topic: String, limit: UInt16) -> (topic: String, alias: UInt16) {
        guard limit > 0 else { return (topic, 0) }
        if let alias = sent[topic] { return ("", alias) }
        if sent.count < limit { sent[topic] = UInt16(sent.count + 1) }
        return (topic, sent[topic] ?? 0)
    }

    /// Nil if the server has used an alias that it has not set, or may not use.
    mutating func resolve(_ topic: String, _ alias: UInt16, limit: UInt16) -> String? {
        if !topic.isEmpty, alias <= limit { received[alias] = topic }
        return received[alias]
    }
}
