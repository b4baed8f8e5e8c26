import Base
import Sinks

/// Fuzzes Sparkplug B payloads. One is either refused, or becomes valid JSON of a bounded size.
enum SparkplugFuzzing {
    static var target: FuzzTarget {
        FuzzTarget(
            name: "sparkplug", what: "Sparkplug B payloads, as templates and the console read them",
            corpus: corpus, run: run)
    }

    /// A byte of a Boolean array becomes `false,` eight times, in both `metrics` and `values`.
    private static let growthMax = 2 * 8 * 6
    /// One more than the highest data type, so that an unknown one occurs too.
    private static let typeMax = 35

    private static let corpus: [[UInt8]] = (UInt64(0)..<32).map { seed in
        var random = SeededRandom(seed: seed)
        return payload([8, 0, 0, 0, 0x61, 0x22, 0xFF, 0], depth: Int(seed % 3), &random)
    }

    /// Most mutations break a length, so each run also puts its input into a well-formed payload.
    private static func run(_ input: [UInt8], _ random: inout SeededRandom) -> String? {
        let valid = corpus[random.below(corpus.count)]
        guard SparkplugPayload.json(valid) != nil else {
            return "a valid payload is refused: \(String(hexEncoding: valid))"
        }
        let content = Array(input.suffix(random.below(33)))
        let other = payload(content, depth: random.below(11), &random)
        return check(input) ?? check(other).map { "\($0), in \(String(hexEncoding: other))" }
    }

    private static func check(_ input: [UInt8]) -> String? {
        guard let json = SparkplugPayload.json(input) else { return nil }
        guard json.utf8.count <= growthMax * input.count else { return "the JSON is too large" }
        let isValid = Array(json.utf8).withUnsafeBytes { bytes in
            var scanner = JSONScanner(bytes)
            return scanner.value() != nil && scanner.isAtEnd
        }
        return isValid ? nil : "invalid JSON: \(json)"
    }

    /// `content` is used for every name, text and array. `depth` templates enclose one metric.
    private static func payload(_ content: [UInt8], depth: Int, _ random: inout SeededRandom)
        -> [UInt8]
    {
        var nested = metric(content, &random)
        for _ in 0..<depth { nested = block(2, block(18, block(4, content), nested)) }
        let parts = [number(1, random.next()), nested, metric(content, &random), block(5, content)]
        return Array(parts.joined())
    }

    private static func metric(_ content: [UInt8], _ random: inout SeededRandom) -> [UInt8] {
        let type = random.chance(percent: 5) ? random.next() : UInt64(random.below(typeMax + 1))
        let name = random.chance(percent: 80) ? block(1, content) : number(2, random.next())
        let property = block(2, number(1, type), scalar(from: 3, content, &random))
        let row = block(4, block(1, scalar(from: 1, content, &random)))
        let dataSet = block(17, block(2, content), block(3, varint(type)), row)
        let values = [scalar(from: 10, content, &random), block(16, content), dataSet]
        return block(
            2, name, number(4, type), block(9, block(1, content), property), values[random.below(3)]
        )
    }

    /// One of six consecutive fields: int, long, float, double, Boolean and string.
    private static func scalar(from first: UInt64, _ text: [UInt8], _ random: inout SeededRandom)
        -> [UInt8]
    {
        let field = first + UInt64(random.below(6))
        let bits = random.chance(percent: 20) ? UInt64.max : random.next()
        let fixed = withUnsafeBytes(of: bits) { Array($0) }
        if field == first + 2 { return varint(field << 3 | 5) + fixed.prefix(4) }
        if field == first + 3 { return varint(field << 3 | 1) + fixed }
        return field == first + 5 ? block(field, text) : number(field, bits)
    }

    private static func number(_ field: UInt64, _ value: UInt64) -> [UInt8] {
        varint(field << 3) + varint(value)
    }

    private static func block(_ field: UInt64, _ parts: [UInt8]...) -> [UInt8] {
        let content = Array(parts.joined())
        let tag = varint(field << 3 | 2)
        return tag + varint(UInt64(content.count)) + content
    }

    private static func varint(_ value: UInt64) -> [UInt8] {
        let low = UInt8(value & 0x7F)
        return value < 0x80 ? [low] : [low | 0x80] + varint(value >> 7)
    }
}
