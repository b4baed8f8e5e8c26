/// The number at the end of a topic, for publishers that use many topics in turn. Its width is
/// fixed, so that it can be written into a copy of the packet's template.
enum TopicCounter {
    static let digits = 6
    static let topicsMax = 1_000_000

    /// The last level of the topic in a template.
    static let level = Array(("/" + String(repeating: "0", count: digits)).utf8)

    /// The last level of the topic with this number.
    static func level(of number: UInt32) -> [UInt8] {
        let text = Array(String(number).utf8)
        return Array(level.dropLast(text.count)) + text
    }

    /// Writes the digits of `number` so that they end just before `end`.
    @inline(__always)
    static func write(_ number: UInt32, before end: UnsafeMutableRawPointer) {
        var rest = number
        for position in 1...digits {
            (end - position).storeBytes(of: 0x30 + UInt8(rest % 10), as: UInt8.self)
            rest /= 10
        }
    }
}
