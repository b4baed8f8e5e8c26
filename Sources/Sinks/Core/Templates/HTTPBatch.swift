import Base
import Policy

/// Builds one request of an HTTP sink from consecutive messages with the same URL and headers.
package struct HTTPBatch: ~Copyable {
    /// A body of this size takes no further message.
    private static let bodyBytesMax = 16 << 20
    /// The limit on what a message may make of the URL or of a header.
    private static let lineBytesMax = 8_000

    private let destination: HTTPDestination
    private let hasVaryingTarget: Bool
    private var body = ByteWriter(capacity: 4_096)
    /// The URL, and then the value of each header. Empty before the first message.
    private var target: [[UInt8]] = []
    /// The number of rows in the body.
    package private(set) var rowCount = 0

    package init(_ destination: HTTPDestination) {
        self.destination = destination
        hasVaryingTarget = destination.hasVaryingTarget
    }

    package var isEmpty: Bool { target.isEmpty }
    package var url: String { String(lossy: target.first ?? []) }

    package var headers: [(name: String, value: String)] {
        zip(destination.headers, target.dropFirst()).map { ($0.name, String(lossy: $1)) }
    }

    /// Returns false if the message needs another request. The batch is then unchanged, as it is
    /// after an error.
    package mutating func add(_ message: SinkMessage) throws(TemplateError) -> Bool {
        let (isFirst, start) = (isEmpty, body.count)
        if !isFirst, destination.format == .single || start >= Self.bodyBytesMax { return false }
        let own = isFirst || hasVaryingTarget ? try target(of: message) : nil
        if !isFirst, let own, own != target { return false }
        let rows = rowCount
        do { try write(message) } catch {
            body.truncate(to: start)
            rowCount = rows
            throw error
        }
        if let own { target = own }
        return true
    }

    /// Returns the body. Call it once, after the last message.
    package mutating func finish() -> [UInt8] {
        if destination.format == .json { body.append(ascii: rowCount == 0 ? "[]" : "]") }
        return body.array
    }

    private func target(of message: SinkMessage) throws(TemplateError) -> [[UInt8]] {
        var fields = MessageFields(message)
        var lines: [[UInt8]] = []
        for template in [destination.url] + destination.headers.map(\.value) {
            let line = try template.render(&fields)
            guard line.count <= Self.lineBytesMax || template.isConstant else {
                throw TemplateError("the URL or a header is longer than \(Self.lineBytesMax) bytes")
            }
            lines.append(line)
        }
        return lines
    }

    private mutating func beginRow() {
        if destination.format == .json { body.append(ascii: rowCount == 0 ? "[" : ",") }
        rowCount += 1
    }

    private mutating func write(_ message: SinkMessage) throws(TemplateError) {
        guard let template = destination.body else {
            beginRow()
            if destination.format == .single { return body.append(message.payload) }
            Self.writeObject(message, to: &body)
            if destination.format == .lines { body.append(ascii: "\n") }
            return
        }
        var fields = MessageFields(message)
        let start = body.count
        let rows = rowCount
        try fields.forEachRow(of: destination.rows) { fields throws(TemplateError) in
            beginRow()
            try template.write(&fields, to: &body)
            guard body.count - start > Template.outputBytesMax else { return }
            throw TemplateError("the result is larger than \(Template.outputBytesMax) bytes")
        }
        if destination.format == .lines, rowCount > rows, body.count == start {
            throw TemplateError("the message has a value for none of the fields")
        }
    }

    private static func writeObject(_ message: SinkMessage, to body: inout ByteWriter) {
        body.append(ascii: #"{"id":""#)
        message.id.write(to: &body)
        if let tenant = message.id.tenant {
            body.append(ascii: #"","tenant":""#)
            tenant.bytes.withUnsafeBytes { body.append(escapedForJSON: $0) }
        }
        body.append(ascii: #"","topic":""#)
        message.topic.withUnsafeBytes { body.append(escapedForJSON: $0) }
        body.append(ascii: #"","time":""#)
        body.append(utc: message.time)
        if message.payload.withUnsafeBytes(\.isText) {
            body.append(ascii: #"","payload":""#)
            message.payload.withUnsafeBytes { body.append(escapedForJSON: $0) }
        } else {
            body.append(ascii: #"","payloadBase64":""#)
            body.append(Base64.encode(message.payload))
        }
        body.append(ascii: #""}"#)
    }
}
