/// The parsed path and query of a request. The path is split into segments before it is
/// percent-decoded, so a slash or `..` in a client ID has no special meaning.
struct RequestTarget: Equatable {
    /// The decoded path segments. Empty for `/`.
    var segments: [String] = []
    /// The same segments as the request spells them.
    private(set) var encodedSegments: [String] = []
    /// The decoded query parameters, in order.
    var query: [(name: String, value: String)] = []
    /// For each value with a `+` that may be a space, the value with spaces; see `SpacedNames`.
    private(set) var spaced: [String: String] = [:]

    static func == (left: RequestTarget, right: RequestTarget) -> Bool {
        left.segments == right.segments
            && left.query.map { [$0.name, $0.value] } == right.query.map { [$0.name, $0.value] }
    }

    init(_ target: String) throws(Problem) {
        let path = target[...].utf8.prefix { $0 != UInt8(ascii: "?") }
        let pairs = target[path.endIndex...].utf8.dropFirst().split(separator: UInt8(ascii: "&"))
        let cursorBytes = pairs.first { $0.starts(with: "cursor=".utf8) }?.count ?? 0
        guard target.utf8.count - cursorBytes <= AdminLimits.targetBytesMax,
            cursorBytes <= AdminLimits.cursorBytesMax
        else {
            throw Problem(.uriTooLong, "targetTooLong", "the path and query are too long")
        }
        try readPath(path)
        try readQuery(pairs)
    }

    private mutating func readPath(_ path: Substring.UTF8View) throws(Problem) {
        let slash = UInt8(ascii: "/")
        guard path.first == slash else {
            throw .badRequest("targetInvalid", "the path must begin with /")
        }
        guard path.count > 1 else { return }
        for segment in path.dropFirst().split(separator: slash, omittingEmptySubsequences: false) {
            let encoded = String(Substring(segment))
            encodedSegments.append(encoded)
            segments.append(
                segment.contains(UInt8(ascii: "%")) ? try Self.decoded(encoded[...]) : encoded)
        }
    }

    private mutating func readQuery(_ pairs: [Substring.UTF8View]) throws(Problem) {
        var names: Set<String> = []
        for pair in pairs {
            let encodedName = pair.prefix { $0 != UInt8(ascii: "=") }
            let name = try Self.decoded(Substring(encodedName))
            guard names.insert(name).inserted else {
                throw .badRequest("queryInvalid", "duplicate query parameter '\(name)'")
            }
            try add(name, Substring(pair[encodedName.endIndex...].dropFirst()))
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
