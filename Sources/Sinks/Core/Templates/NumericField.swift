/// An expression of the template language whose value is a number, such as `payload.temperature`.
package struct NumericField: Sendable {
    private let expression: Expression

    package init(_ text: String) throws(DefinitionError) {
        var parser = ExpressionParser(reader: ExpressionReader(ArraySlice(text.utf8)))
        expression = try parser.operand()
        guard parser.reader.isAtEnd else { throw parser.reader.expected("its end") }
    }

    /// Nil if the message has no such number.
    package func value(in message: SinkMessage) -> Double? {
        var fields = MessageFields(message)
        guard let value = expression.value(&fields)?.parsed, value.isNumeric else { return nil }
        return Double(value.string).flatMap { $0.isFinite ? $0 : nil }
    }
}
