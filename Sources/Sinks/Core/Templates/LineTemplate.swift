import Base

/// One line of InfluxDB's line protocol, divided into the parts that a null value can remove.
///
/// ```
///   measurement ,tag=value ,tag=value   field=1 ,field="text" ,${fields(payload)}   timestamp
/// ```
struct LineTemplate: Sendable {
    /// `fields()` goes no deeper into an object, and takes no longer names.
    private static let depthMax = 8
    private static let nameBytesMax = 256

    private let measurement: Template
    private let tags: [Template]
    private var values: [Template]
    private let timestamp: Template?
    /// The nanoseconds in one unit of the timestamp.
    private let unit: Int64

    /// Nil unless every line of the template is line protocol.
    static func lines(of template: Template, unit: Int64) -> [LineTemplate]? {
        guard let lines = try? template.asLineProtocol().lines else { return nil }
        let points = lines.compactMap { LineTemplate($0, unit: unit) }
        return points.count == lines.count ? points : nil
    }

    /// Whether the line has a tag, `fields()`, an integer's suffix, the message's time, or
    /// the customary field `value`.
    var isUnmistakable: Bool {
        let hasTime = timestamp?.placeholders.contains { $0.source.lowercased().contains("time") }
        return !tags.isEmpty || hasTime == true
            || values.contains { $0.start.starts(with: "value=".utf8) }
            || values.contains { Self.isObject($0) || $0.suffix == [UInt8(ascii: "i")] }
    }

    /// A copy in which a placeholder that is a field's whole value may have any type.
    var allowingLiterals: LineTemplate {
        var line = self
        for (index, value) in values.enumerated()
        where value.suffix.isEmpty && value.placeholders.last?.prefix.last?.scalar == "=" {
            line.values[index].placeholders[value.placeholders.count - 1].escaping = .lineLiteral
        }
        return line
    }

    var hasLiteralFieldNames: Bool { values.allSatisfy { $0.start.contains(UInt8(ascii: "=")) } }

    /// `line` has the escaping of line protocol. Nil if it has another structure.
    private init?(_ line: Template, unit: Int64) {
        var quoting = Template.Quoting()
        var spaces = 0
        let sections = line.split { byte in
            let isSpace = quoting.read(byte, allowsQuotes: spaces > 0) && byte.scalar == " "
            if isSpace { spaces += 1 }
            return isSpace
        }
        guard (2...3).contains(sections.count) else { return nil }
        let series = sections[0].split { quoting.read($0, allowsQuotes: false) && $0.scalar == "," }
        measurement = series[0]
        tags = Array(series.dropFirst())
        self.unit = unit
        values = sections[1].split { quoting.read($0) && $0.scalar == "," }
        timestamp = sections.dropFirst(2).first
        func isPair(_ part: Template) -> Bool { part.sample("").contains(UInt8(ascii: "=")) }
        guard !isPair(measurement), tags.allSatisfy(isPair), timestamp.map(isPair) != true,
            values.allSatisfy({ isPair($0) || Self.isObject($0) })
        else { return nil }
    }

    private static func isObject(_ part: Template) -> Bool {
        guard part.isSingleField else { return false }
        if case .fallback(.call(.fields, _), _) = part.placeholders[0].expression { return true }
        return if case .call(.fields, _) = part.placeholders[0].expression { true } else { false }
    }

    /// Writes the line with its line break, or nothing if it has no field.
    func write(_ fields: inout MessageFields, to writer: inout ByteWriter) throws(TemplateError) {
        let start = writer.count
        try measurement.write(&fields, to: &writer)
        for tag in tags {
            let before = writer.count
            writer.append(ascii: ",")
            let isKept = try tag.write(&fields, to: &writer) {
                $0.kind == .null || $0.bytes.isEmpty
            }
            if !isKept { writer.truncate(to: before) }
        }
        writer.append(ascii: " ")
        let first = writer.count
        for value in values {
            let before = writer.count
            if Self.isObject(value) {
                try Self.write(
                    try value.placeholders[0].value(&fields), named: [], depth: 0, to: &writer)
            } else if try value.write(&fields, to: &writer, unless: { $0.kind == .null }) {
                writer.append(ascii: ",")
            } else {
                writer.truncate(to: before)
            }
        }
        guard writer.count > first else { return writer.truncate(to: start) }
        writer.truncate(to: writer.count - 1)
        writer.append(ascii: " ")
        try writeTimestamp(&fields, to: &writer)
        writer.append(ascii: "\n")
    }

    private func writeTimestamp(_ fields: inout MessageFields, to writer: inout ByteWriter)
        throws(TemplateError)
    {
        guard let timestamp, timestamp.placeholders.first?.expression.field != .timeNanoseconds
        else {
            return writer.append(decimal: fields.nanoseconds / UInt64(unit))
        }
        guard timestamp.isSingleField else {
            try timestamp.write(&fields, to: &writer)
            return
        }
        let value = try timestamp.placeholders[0].value(&fields)
        if value.kind == .null { return writer.append(decimal: fields.nanoseconds / UInt64(unit)) }
        // A number is in the unit of the request already.
        let number = TemplateNumber(value)?.value ?? DeviceTime(value)?.count(of: unit)
        guard let number, Escaping.lineValue.write(number, to: &writer) else {
            throw TemplateError(
                "\(timestamp.placeholders[0].source) must be a number or an RFC 3339 time")
        }
    }

    /// Writes each value in an object as a field, with a comma after it. `_` joins nested names.
    private static func write(
        _ value: FieldValue, named name: [UInt8], depth: Int, to writer: inout ByteWriter
    ) throws(TemplateError) {
        guard name.count <= nameBytesMax, depth <= depthMax, writer.count <= Template.outputBytesMax
        else {
            throw TemplateError("fields() finds an object that is too deep or too large")
        }
        switch value.kind {
        case .null: return
        case .object, .array:
            for (index, child) in value.children.enumerated() {
                let own = Array((value.kind == .array ? String(index) : child.name).utf8)
                try write(
                    child.value, named: name.isEmpty ? own : name + [UInt8(ascii: "_")] + own,
                    depth: depth + 1, to: &writer)
            }
        case .number, .flag, .text, .opaque:
            // InfluxDB keeps this name for the timestamp.
            let key = name.elementsEqual("time".utf8) ? Array("time_".utf8) : name
            let isText = value.kind == .text || value.kind == .opaque
            let isNamed = Escaping.lineName.write(FieldValue(.text, key), to: &writer)
            writer.append(ascii: isText ? "=\"" : "=")
            guard isNamed, (isText ? Escaping.lineString : .lineValue).write(value, to: &writer)
            else {
                throw TemplateError(
                    "fields() finds an empty name, a backslash in a name, or a line break")
            }
            writer.append(ascii: isText ? "\"," : ",")
        }
    }
}
