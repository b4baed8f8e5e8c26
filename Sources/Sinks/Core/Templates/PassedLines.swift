import Base

/// A body of one placeholder, whose value is a line already. Only line protocol may have several.
struct PassedLines: Sendable {
    private enum Shape { case timed, untimed, other, open }

    let placeholder: Template.Placeholder
    /// The nanoseconds in one unit of a timestamp. Nil unless the destination is InfluxDB.
    let unit: Int64?
    let isCSV: Bool

    func write(_ fields: inout MessageFields, to writer: inout ByteWriter) throws(TemplateError) {
        let text = try placeholder.value(&fields).bytes
        let lines = text.split(whereSeparator: \.isLineBreak)
        if lines.isEmpty { writer.append(ascii: "\n") }
        for line in lines {
            let shape = Self.shape(of: line)
            guard isCSV ? line.count(where: { $0.scalar == "\"" }) % 2 == 0 : shape != .open else {
                throw TemplateError(
                    "\(placeholder.source) has an open quote or ends with a backslash")
            }
            guard shape != .other || lines.count == 1 || line.first?.scalar == "#",
                Escaping.wholeLine.write(FieldValue(.opaque, line), to: &writer)
            else {
                throw TemplateError(
                    "\(placeholder.source) must be one line of text, or line protocol")
            }
            if shape == .untimed, let unit {
                writer.append(ascii: " ")
                writer.append(decimal: fields.nanoseconds / UInt64(unit))
            }
            writer.append(ascii: "\n")
        }
    }

    private static func shape(of line: ArraySlice<UInt8>) -> Shape {
        var quoting = Template.Quoting()
        var section = 0
        var isValue = false
        var hasField = false
        var isAfterSpace = false
        for byte in line {
            if isAfterSpace, byte.scalar != " " { section += 1 }
            let isPlain = quoting.read(byte, allowsQuotes: isValue)
            isAfterSpace = isPlain && byte.scalar == " "
            if isPlain, section > 0, byte.scalar == "=" {
                isValue = true
                hasField = true
            }
        }
        if !quoting.read(0x0A) { return FieldValue(json: line) == nil ? .open : .other }
        guard hasField, section <= 2, !"{[#".utf8.contains(line[line.startIndex]) else {
            return .other
        }
        return section == 1 ? .untimed : .timed
    }
}
