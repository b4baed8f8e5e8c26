import FoundationEssentials

extension JSONEncoder {
    /// The encoder of all response bodies. Keys are sorted, so that equal values give equal bytes.
    package static var api: JSONEncoder {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        return encoder
    }
}
