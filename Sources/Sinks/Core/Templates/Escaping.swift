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

    /// What is wrong with a value that `write` refuses.
    var requirement: String {
        switch self {
        case .verbatim, .query: "cannot be written"
        case .jsonValue, .jsonString: "is not UTF-8 text; use ${payloadBase64} for binary payloads"
        case .url: "is empty, '.' or '..', which would change the URL's path"
        case .header: "must be text without control characters"
        case .topicLevel: "must be one topic level, without '/'"
        case .wholeLine, .lineString: "must be text without line breaks"
        case .measurement: "must be a name without backslashes, control characters or a leading #"
        case .lineName: "must be text that is not empty, without backslashes or control characters"
        case .lineValue: "must be a number, true or false; put double quotes around a text field"
        }
    }

    /// Returns false if the destination's syntax cannot express the value.
    func write(_ value: FieldValue, to writer: inout ByteWriter) -> Bool {
        let isTyped = value.kind == .opaque && (self == .jsonValue || self == .lineValue)
        let value = isTyped ? FieldValue(json: value.bytes) ?? value : value
        return value.bytes.withUnsafeBytes { bytes in
            guard accepts(value, bytes) else { return false }
            write(bytes, isString: value.kind == .text || value.kind == .opaque, to: &writer)
            return true
        }
    }

    private func accepts(_ value: FieldValue, _ bytes: UnsafeRawBufferPointer) -> Bool {
        switch self {
        case .verbatim, .query: true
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
        }
    }

    private func write(_ bytes: UnsafeRawBufferPointer, isString: Bool, to writer: inout ByteWriter)
    {
        switch self {
        case .verbatim, .header, .topicLevel, .wholeLine, .lineValue: writer.append(bytes)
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
}
