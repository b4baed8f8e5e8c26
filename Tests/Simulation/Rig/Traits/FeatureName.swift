/// A topic or filter, divided where the prefix of a feature ends and a mount point would begin.
struct FeatureName {
    private static let levelCounts = ["$share": 2, "$oshare": 2, "$delayed": 2, "$replay": 4]

    /// Such as `$share/GROUP/`. Empty for an ordinary name.
    let feature: String
    let topic: String

    init(_ name: String) {
        guard name.utf8.first == UInt8(ascii: "$") else {
            (feature, topic) = ("", name)
            return
        }
        let levels = name.split(separator: "/", omittingEmptySubsequences: false)
        let count = Self.levelCounts[String(levels[0])] ?? 0
        feature = levels.prefix(count).map { $0 + "/" }.joined()
        topic = levels.dropFirst(count).joined(separator: "/")
    }

    var isReplay: Bool { feature.hasPrefix("$replay/") }

    func adding(_ prefix: String) -> String { feature + prefix + topic }

    func removing(_ prefix: String) -> String {
        feature + topic.dropFirst(topic.hasPrefix(prefix) ? prefix.count : 0)
    }
}
