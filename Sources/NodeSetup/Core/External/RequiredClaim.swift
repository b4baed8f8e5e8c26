import Policy

/// An item of `authentication.jwt.requiredClaims`, written as `name=value` or `name+=value`.
package struct RequiredClaim: Equatable, Sendable {
    /// The claim's name, or a path with dots.
    package let name: ExactName
    package let value: ExactName
    /// Written with `+=`: no other item of this name can stand in for it.
    package let isAdditional: Bool

    /// Returns nil unless the text has a name and a value, without spaces around either.
    package init?(_ text: String) {
        var parts = text.utf8.split(
            separator: UInt8(ascii: "="), maxSplits: 1, omittingEmptySubsequences: false)
        isAdditional = parts[0].last == UInt8(ascii: "+")
        if isAdditional { parts[0] = parts[0].dropLast() }
        let space = UInt8(ascii: " ")
        guard parts.count == 2,
            parts.allSatisfy({ !$0.isEmpty && $0.first != space && $0.last != space })
        else { return nil }
        name = ExactName(String(decoding: parts[0], as: UTF8.self))
        value = ExactName(String(decoding: parts[1], as: UTF8.self))
    }

    var text: String { name.text + (isAdditional ? "+=" : "=") + value.text }
}
