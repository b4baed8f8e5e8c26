/// The parsed path and query of a request. The path is split into segments before it is
/// percent-decoded, so a slash or `..` in a client ID has no special meaning.
struct RequestTarget: Equatable {
    /// The decoded path segments. Empty for `/`.
    var segments: [String] = []
    /// The decoded query parameters, in order.
    var query: [(name: String, value: String)] = []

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
            query.append((name, halves.count > 1 ? try Self.decoded(halves[1]) : ""))
        }
    }

    /// Percent-decodes `text`. A `+` is not turned into a space, because topic filters contain it.
    private static func decoded(_ text: Substring) throws(Problem) -> String {
        var bytes: [UInt8] = []
        var rest = Array(text.utf8)[...]
        while let byte = rest.popFirst() {
            guard byte == UInt8(ascii: "%") else {
                bytes.append(byte)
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
