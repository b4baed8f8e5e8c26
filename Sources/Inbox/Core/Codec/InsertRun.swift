/// Reads the messages of an insert command that differ from an earlier one only in their records:
/// they have the same terms and the same single receiver. A busy publisher causes such runs.
struct InsertRun {
    /// The encoded fields before and after the record.
    private let head: UnsafeRawBufferPointer
    private let tail: UnsafeRawBufferPointer

    /// `fields` has just read a whole message, which starts at the offset `start`.
    init?(after message: InsertMessageHead, start: Int, _ fields: FieldReader) {
        guard fields.isValid, fields.remaining > 0, message.receiverCount == 1 else { return nil }
        let recordEnd = message.recordOffset + 4 + message.record.count
        head = UnsafeRawBufferPointer(rebasing: fields.bytes[start..<message.recordOffset])
        tail = UnsafeRawBufferPointer(rebasing: fields.bytes[recordEnd..<fields.offset])
    }

    /// Reads the next message if it continues the run.
    func skipNext(_ fields: inout FieldReader) -> Bool {
        var ahead = fields
        guard equal(ahead.slice(head.count), head) else { return false }
        _ = ahead.slice32()
        guard equal(ahead.slice(tail.count), tail) else { return false }
        fields = ahead
        return true
    }

    /// Reads a message that `skipNext` has accepted, and returns its record.
    @inline(__always)
    func nextRecord(_ fields: inout FieldReader) -> UnsafeRawBufferPointer {
        fields.offset &+= head.count
        defer { fields.offset &+= tail.count }
        return fields.slice32()
    }
}
