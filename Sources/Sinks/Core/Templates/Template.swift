import Base

/// Why a template cannot use a message. The reason does not quote the message.
package struct TemplateError: Error, Equatable {
    package let reason: String

    package init(_ reason: String) { self.reason = reason }
}

/// A text with placeholders such as `${topic[1]}` or `${payload.unit ?? "C"}`.
///
/// Each placeholder's escaping is fixed by its position in the text, so no value can change the
/// structure around it.
package struct Template: Sendable {
    /// An expression, with the literal text before it.
    struct Placeholder {
        var prefix: [UInt8]
        /// As written, for errors.
        let source: String
        var expression: Expression
        var escaping = Escaping.verbatim

        func value(_ fields: inout MessageFields) throws(TemplateError) -> FieldValue {
            if let value = expression.value(&fields) { return value }
            if let obstacle = fields.obstacle {
                throw TemplateError("\(source) has no value, because \(obstacle)")
            }
            throw TemplateError(
                expression.field == nil
                    ? "\(source) has no value: a field is missing, or has the wrong type"
                    : "\(source) is not in the message")
        }
    }

    static let placeholdersMax = 256
    /// The limit on what one message may expand to.
    static let outputBytesMax = 64 << 20

    var placeholders: [Placeholder] = []
    /// The literal text after the last placeholder.
    var suffix: [UInt8] = []

    /// A template that escapes nothing. `$${` stands for `${`.
    package init(_ text: String) throws(DefinitionError) { try self.init(text, allowsItems: false) }

    init() {}

    init(_ text: String, allowsItems: Bool) throws(DefinitionError) {
        var rest = ArraySlice(text.utf8)
        while !rest.isEmpty {
            if rest.starts(with: "$${".utf8) {
                suffix += "${".utf8
                rest.removeFirst(3)
            } else if rest.starts(with: "${".utf8) {
                try takePlaceholder(from: &rest, allowsItems: allowsItems)
            } else {
                suffix.append(rest.removeFirst())
            }
        }
    }

    init(only placeholder: Placeholder) {
        placeholders = [placeholder]
        placeholders[0].prefix = []
    }

    package var isConstant: Bool { placeholders.isEmpty }
    /// Whether the template is one placeholder and nothing else.
    var isSingleField: Bool { placeholders.count == 1 && start.isEmpty && suffix.isEmpty }
    /// The literal text before the first placeholder.
    var start: [UInt8] { placeholders.first?.prefix ?? suffix }

    /// The text with `filler` for every placeholder.
    func sample(_ filler: String) -> [UInt8] {
        placeholders.flatMap { $0.prefix + filler.utf8 } + suffix
    }

    /// May have appended a part of the text when it throws, or when it returns false because
    /// `isOmitted` holds for a value.
    @discardableResult
    func write(
        _ fields: inout MessageFields, to writer: inout ByteWriter,
        unless isOmitted: (FieldValue) -> Bool = { _ in false }
    ) throws(TemplateError) -> Bool {
        let end = writer.count + Self.outputBytesMax
        for placeholder in placeholders {
            writer.append(placeholder.prefix)
            let value = try placeholder.value(&fields)
            if isOmitted(value) { return false }
            guard placeholder.escaping.write(value, to: &writer) else {
                throw TemplateError("\(placeholder.source) \(placeholder.escaping.requirement)")
            }
            guard writer.count <= end else {
                throw TemplateError("the result is larger than \(Self.outputBytesMax) bytes")
            }
        }
        writer.append(suffix)
        return true
    }

    package func render(_ fields: inout MessageFields) throws(TemplateError) -> [UInt8] {
        if isConstant { return suffix }
        var writer = ByteWriter(capacity: 256)
        try write(&fields, to: &writer)
        return writer.array
    }

    /// Like `render`, but nil if the template is a single field whose value is null.
    package func renderNullable(_ fields: inout MessageFields) throws(TemplateError) -> [UInt8]? {
        guard isSingleField, placeholders[0].escaping == .verbatim else {
            return try render(&fields)
        }
        let value = try placeholders[0].value(&fields)
        return value.kind == .null ? nil : Array(value.bytes)
    }

    private mutating func takePlaceholder(from rest: inout ArraySlice<UInt8>, allowsItems: Bool)
        throws(DefinitionError)
    {
        guard placeholders.count < Self.placeholdersMax else {
            throw DefinitionError("has more than \(Self.placeholdersMax) placeholders", "use fewer")
        }
        var parser = ExpressionParser(
            reader: ExpressionReader(rest.dropFirst(2), allowsItems: allowsItems))
        let expression = try parser.operand()
        var reader = parser.reader
        try reader.require("}")
        let source = String(lossy: rest.dropLast(reader.rest.count))
        placeholders.append(
            Placeholder(prefix: suffix, source: source, expression: expression))
        suffix = []
        rest = reader.rest
    }
}
