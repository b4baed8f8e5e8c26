/// Shorthands for the responses that are built without a type of their own.
extension JSONValue {
    package static func number(_ value: UInt64) -> JSONValue { .integer(Int(clamping: value)) }

    package static func nonZero(_ value: UInt64) -> JSONValue? { value == 0 ? nil : .number(value) }

    package static func nonEmpty(_ text: String) -> JSONValue? { text.isEmpty ? nil : .text(text) }

    /// This object with those of `more` that have a value.
    package func adding(_ more: KeyValuePairs<String, JSONValue?>) -> JSONValue {
        .object((members ?? []) + (JSONValue.fields(more).members ?? []))
    }
}

extension String {
    package var nonEmpty: String? { isEmpty ? nil : self }
}
