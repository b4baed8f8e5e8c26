/// The parsed path and query of a request. The path is split into segments before it is
/// percent-decoded, so a slash or `..` in a client ID has no special meaning.
struct RequestTarget: Equatable {
    /// The decoded path segments. Empty for `/`.
    var segments: [String] = []
    /// The decoded query parameters, in order.
    var query: [(name: String, value: String)] = []
    /// For each value with a `+` that may be a space, the value with spaces; see `SpacedNames`.
    private(set) var spaced: [String: String] = [:]

    static func == (left: RequestTarget, right: RequestTarget) -> Bool {
        left.segments == right.segments
            && left.query.map { [$0.name, $0.value] } == right.query.map { [$0.name, $0.value] }
    }

    init(_ target: String) throws(Problem) {
        let pairs = target.drop { $0 != "?" }.dropFirst().split(separator: "&")
        let cursorBytes = pairs.first { $0.hasPrefix("cursor=") }?.utf8.count ?? 0
        guard target.utf8.count - cursorBytes <= AdminLimits.targetBytesMax,
            cursorBytes <= AdminLimits.cursorBytesMax
        else {
            throw Problem(.uriTooLong, "targetTooLong", "the path and query are too long")
        }
        guard target.hasPrefix("/") else {
            throw .badRequest("targetInvalid", "the path must begin with /")
        }
        let parts = target.split(
            separator: "?", maxSplits: 1, omittingEmptySubsequences: false)
        for segment in parts[0].dropFirst().split(
            separator: "/", omittingEmptySubsequences: false)
        {
            segments.append(try Self.decoded(segment))
        }
        if segments == [""] { segments = [] }
        guard parts.count > 1 else { return }
        for pair in parts[1].split(separator: "&") {
            let halves = pair.split(
                separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            let name = try Self.decoded(halves[0])
            guard !query.contains(where: { $0.name == name }) else {
                throw .badRequest("queryInvalid", "duplicate query parameter '\(name)'")
            }
            try add(name, halves.count > 1 ? halves[1] : "")
        }
    }

    /// HTTP libraries write a space as `+`, but people write a plus that way.
    private mutating func add(_ name: String, _ text: Substring) throws(Problem) {
        var value = try Self.decoded(text)
        // Whoever writes one space as %20 does not write another as +.
        if text.utf8.contains(UInt8(ascii: "+")), !value.utf8.contains(UInt8(ascii: " ")) {
            let withSpaces = try Self.decoded(text, plus: " ")
            if name == "filter" || name == "topic" {
                // MQTT allows a plus only as a whole level.
                value = zip(Self.levels(value), Self.levels(withSpaces))
                    .map { $0 == "+" ? $0 : $1 }.joined(separator: "/")
            } else {
                spaced[name] = withSpaces
            }
        }
        query.append((name, value))
    }

    private static func levels(_ topic: String) -> [String] {
        topic.unicodeScalars.split(separator: "/", omittingEmptySubsequences: false).map {
            String($0)
        }
    }

    /// Percent-decodes `text`, and reads each `+` as `plus`.
    private static func decoded(_ text: Substring, plus: Unicode.Scalar = "+") throws(Problem)
        -> String
    {
        var bytes: [UInt8] = []
        var rest = Array(text.utf8)[...]
        while let byte = rest.popFirst() {
            guard byte == UInt8(ascii: "%") else {
                bytes.append(byte == UInt8(ascii: "+") ? UInt8(ascii: plus) : byte)
                continue
            }
            let digits = rest.prefix(2)
            guard digits.count == 2,
                digits.allSatisfy({ Character(Unicode.Scalar($0)).isHexDigit }),
                let value = UInt8(String(decoding: digits, as: UTF8.self), radix: 16)
            else {
                throw .badRequest("targetInvalid", "% must be followed by two hexadecimal digits")
            }
            bytes.append(value)
            rest = rest.dropFirst(2)
        }
        guard let decoded = String(validating: bytes, as: UTF8.self) else {
            throw .badRequest("targetInvalid", "the path or query is not UTF-8")
        }
        return decoded
    }
}
