/// A duration on the command line: `90s`, `500ms`, `1.5h`, `1h30m`, or a number of seconds.
package struct Seconds: ExpressibleByArgument, Sendable {
    /// About 136 years, which still fit into 64 bits as nanoseconds.
    private static let valueMax = Double(UInt32.max)
    private static let units: [(names: [Substring], seconds: Double)] = [
        (["ms"], 0.001), (["s", "sec", "second", "seconds"], 1),
        (["m", "min", "minute", "minutes"], 60), (["h", "hour", "hours"], 3_600),
        (["d", "day", "days"], 86_400), (["w", "week", "weeks"], 604_800),
    ]

    /// From 0 to `valueMax`.
    package let value: Double
    /// False if the argument was a bare number.
    package let hasUnit: Bool

    package init(_ value: Double) {
        self.value = value
        hasUnit = true
    }

    package init?(argument: String) {
        let bare = Double(argument)
        guard let value = bare ?? Self.sum(argument), (0...Self.valueMax).contains(value) else {
            return nil
        }
        self.value = value
        hasUnit = bare == nil
    }

    private static func sum(_ text: String) -> Double? {
        var (rest, total) = (text[...], 0.0)
        repeat {
            let digits = rest.prefix { $0.isNumber || $0 == "." }
            rest = rest.dropFirst(digits.count).drop { $0 == " " }
            let name = rest.prefix(while: \.isLetter)
            rest = rest.dropFirst(name.count).drop { $0 == " " }
            guard let number = Double(digits),
                let unit = units.first(where: { $0.names.contains(name) })
            else { return nil }
            total += number * unit.seconds
        } while !rest.isEmpty
        return total
    }

    private var milliseconds: Int { Int((value * 1_000).rounded()) }

    package var duration: Duration { .milliseconds(milliseconds) }

    /// Whole seconds, rounded up.
    package var count: Int { (milliseconds + 999) / 1_000 }

    /// The value of an option in which a bare number stands for milliseconds.
    package var asMillisecondOption: Double { hasUnit ? value * 1_000 : value }

    package var text: String { milliseconds % 1_000 == 0 ? "\(count) s" : "\(milliseconds) ms" }

    package var defaultValueDescription: String { text.filter { $0 != " " } }
}
