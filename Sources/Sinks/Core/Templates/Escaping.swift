import Base
import MQTT

/// How a value is written so that it stays data at its place in a template.
enum Escaping: Sendable {
    case verbatim
    /// A whole JSON value, and a part of a JSON string.
    case jsonValue, jsonString
    /// A part of a URL's path, and of a query or a form.
    case url, query
    case header, topicLevel, wholeLine
    /// The places in InfluxDB's line protocol. Tags and field keys are `lineName`.
    case measurement, lineName, lineValue, lineString
    /// Like `lineValue`, but the publisher may write the value in line protocol, as in `12i`.
    case lineLiteral
    /// A whole field of CSV, a part of a quoted one, and a part of one without quotes.
    case csvField, csvQuoted, csvPart
    case tabSeparated
    /// Text or an attribute's value, and the inside of CDATA.
    case xml, xmlData
    /// A name in XML or of a label, and the other places in Prometheus's format.
    case identifier, metricName, labelValue, sampleValue, comment

    private static let specialSamples = ["NaN", "Inf", "+Inf", "-Inf"]
    static let csvDelimiters = Array(",;\t\r\n".utf8)

    /// What is wrong with a value that `write` refuses.
    var requirement: String {
        switch self {
        case .verbatim, .query: "cannot be written"
        case .jsonValue, .jsonString: "is not UTF-8 text; use ${payloadBase64} for binary payloads"
        case .url: "is empty, '.' or '..', which would change the URL's path"
        case .header, .xml, .xmlData: "must be text without control characters"
        case .csvField, .csvQuoted, .tabSeparated, .labelValue, .comment: "must be text"
        case .csvPart: "has a separator or a quote; put double quotes around the field"
        case .identifier: "must be a name of letters, digits and '_'"
        case .metricName: "must be a name of letters, digits, '_' and ':'"
        case .sampleValue: "must be a number, true or false"
        case .topicLevel: "must be one topic level, without '/'"
        case .wholeLine, .lineString: "must be text without line breaks"
        case .measurement: "must be a name without backslashes, control characters or a leading #"
        case .lineName: "must be text that is not empty, without backslashes or control characters"
        case .lineValue, .lineLiteral:
            "must be a number, true or false; put double quotes around a text field"
        }
    }

    /// Returns false if the destination's syntax cannot express the value.
    func write(_ value: FieldValue, to writer: inout ByteWriter) -> Bool {
        if self == .lineLiteral, !Self.isLineLiteral(value.bytes) {
            return Self.lineValue.write(value, to: &writer)
        }
        let isTyped =
            value.kind == .opaque
            && (self == .jsonValue || self == .lineValue || self == .sampleValue)
        let value = isTyped ? FieldValue(json: value.bytes) ?? value : value
        if let text = value.kind == .null ? nullText : nil {
            writer.append(ascii: text)
            return true
        }
        return value.bytes.withUnsafeBytes { bytes in
            guard accepts(value, bytes) else { return false }
            write(bytes, isString: value.kind == .text || value.kind == .opaque, to: &writer)
            return true
        }
    }

    /// How the syntax writes a missing value, if it has a way.
    private var nullText: StaticString? {
        self == .tabSeparated ? "\\N" : self == .csvField || self == .csvQuoted ? "" : nil
    }

    /// Whether the text is an integer, a Boolean or a simple string of line protocol.
    private static func isLineLiteral(_ text: ArraySlice<UInt8>) -> Bool {
        guard let last = text.last?.scalar, text.withUnsafeBytes({ $0.passes(.text.strict) }) else {
            return false
        }
        if last == "i" || last == "u" { return Int128(String(lossy: text.dropLast())) != nil }
        if last == "\"" {
            return text.first == text.last && text.count { #""\"#.utf8.contains($0) } == 2
        }
        return ["t", "T", "True", "TRUE", "f", "F", "False", "FALSE"].contains(String(lossy: text))
    }

    private static func needsCSVQuotes(_ bytes: UnsafeRawBufferPointer) -> Bool {
        // ClickHouse also takes single quotes, and trims spaces.
        bytes.contains { csvDelimiters.contains($0) || "\"'\\".utf8.contains($0) }
            || bytes.first?.scalar == " " || bytes.last?.scalar == " "
    }

    private func accepts(_ value: FieldValue, _ bytes: UnsafeRawBufferPointer) -> Bool {
        switch self {
        case .verbatim, .query, .lineLiteral: true
        case .jsonValue, .jsonString: value.kind != .opaque || bytes.passes(.payload)
        case .url: bytes.count > 2 || bytes.contains { $0.scalar != "." }
        case .header: bytes.passes(.text.strict)
        case .topicLevel: !bytes.contains { $0.scalar == "/" }
        case .wholeLine, .lineString: bytes.isText && !bytes.contains(where: \.isLineBreak)
        case .measurement: bytes.first?.scalar != "#" && Self.lineName.accepts(value, bytes)
        // InfluxDB's versions disagree about backslashes outside quotes.
        case .lineName:
            !bytes.isEmpty && bytes.passes(.text.strict) && !bytes.contains { $0.scalar == "\\" }
        case .lineValue: value.kind == .flag || value.isNumeric
        case .sampleValue:
            Self.lineValue.accepts(value, bytes)
                || Self.specialSamples.contains { $0.utf8.elementsEqual(bytes) }
        case .csvField, .csvQuoted, .tabSeparated, .labelValue, .comment: bytes.isText
        case .csvPart: bytes.isText && !Self.needsCSVQuotes(bytes)
        case .xml, .xmlData:
            bytes.isText && !bytes.contains { $0 < 0x20 && !"\t\r\n".utf8.contains($0) }
        case .identifier: String(lossy: bytes).isWord(orHas: "_")
        case .metricName: String(lossy: bytes).isWord(orHas: "_:")
        }
    }

    private func write(_ bytes: UnsafeRawBufferPointer, isString: Bool, to writer: inout ByteWriter)
    {
        switch self {
        case .verbatim, .header, .topicLevel, .wholeLine, .lineValue, .csvPart, .identifier,
            .metricName, .lineLiteral:
            writer.append(bytes)
        case .csvField where !Self.needsCSVQuotes(bytes): writer.append(bytes)
        case .csvField:
            writer.append(ascii: "\"")
            Self.csvQuoted.write(bytes, isString: true, to: &writer)
            writer.append(ascii: "\"")
        case .csvQuoted: Self.write(bytes, replacing: ["\"": "\"\""], to: &writer)
        case .tabSeparated:
            Self.write(
                bytes, replacing: ["\\": "\\\\", "\t": "\\t", "\n": "\\n", "\r": "\\r"], to: &writer
            )
        case .xml: Self.write(bytes, replacing: Self.entities, to: &writer)
        // Neither character can then complete the `]]>` that ends the section.
        case .xmlData:
            Self.write(bytes, replacing: [">": "]]><![CDATA[>", "]": "]]]><![CDATA["], to: &writer)
        case .labelValue:
            Self.write(bytes, replacing: ["\\": "\\\\", "\"": "\\\"", "\n": "\\n"], to: &writer)
        case .comment: Self.write(bytes, replacing: ["\\": "\\\\", "\n": "\\n"], to: &writer)
        case .sampleValue where bytes.first?.scalar == "t": writer.append(ascii: "1")
        case .sampleValue where bytes.first?.scalar == "f": writer.append(ascii: "0")
        case .sampleValue: writer.append(bytes)
        case .jsonString: writer.append(escapedForJSON: bytes)
        case .jsonValue where isString:
            writer.append(ascii: "\"")
            writer.append(escapedForJSON: bytes)
            writer.append(ascii: "\"")
        case .jsonValue: for byte in bytes where !byte.isLineBreak { writer.append(byte) }
        case .url, .query:
            for byte in bytes {
                if byte.isLetterOrDigit || "-._~".utf8.contains(byte) {
                    writer.append(byte)
                } else {
                    writer.append(ascii: "%")
                    writer.append(hex: byte)
                }
            }
        case .measurement: Self.write(bytes, backslashing: ", ", to: &writer)
        case .lineName: Self.write(bytes, backslashing: ", =", to: &writer)
        case .lineString: Self.write(bytes, backslashing: "\"\\", to: &writer)
        }
    }

    private static func write(
        _ bytes: UnsafeRawBufferPointer, backslashing special: String, to writer: inout ByteWriter
    ) {
        for byte in bytes {
            if !byte.isLetterOrDigit, special.utf8.contains(byte) { writer.append(ascii: "\\") }
            writer.append(byte)
        }
    }

    private static let entities: KeyValuePairs<Unicode.Scalar, StaticString> = [
        "&": "&amp;", "<": "&lt;", ">": "&gt;", "\"": "&quot;", "'": "&apos;", "\n": "&#10;",
        "\r": "&#13;", "\t": "&#9;",
    ]

    private static func write(
        _ bytes: UnsafeRawBufferPointer,
        replacing table: KeyValuePairs<Unicode.Scalar, StaticString>, to writer: inout ByteWriter
    ) {
        for byte in bytes {
            if let pair = table.first(where: { $0.key == byte.scalar }) {
                writer.append(ascii: pair.value)
            } else {
                writer.append(byte)
            }
        }
    }
}
