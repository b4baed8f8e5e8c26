import Base

/// The read of a page that ends with a large message. That value is read first, into charged
/// memory, and then the page's other keys.
///
/// The values that the page gets have an empty record in its place. The frame for the entry then
/// has the record as its `Attachment`.
final class LargeRead {
    /// A row has at most this many bytes before its record.
    private static var headBytesMax: Int { 12 + 4 * Int(UInt8.max) }

    let otherKeys: [[UInt8]]
    /// The other node to which the message is to be pushed.
    let receiver: NodeID?
    private let recordBytes: Int
    private var head: [UInt8]?
    private(set) var record: LargeRecord?

    init(recordBytes: Int, otherKeys: [[UInt8]], receiver: NodeID?) {
        self.receiver = receiver
        self.recordBytes = recordBytes
        self.otherKeys = otherKeys
    }

    var valueBytesMax: Int { Self.headBytesMax + recordBytes }

    func take(_ value: LargeRecord) {
        // A shorter value is a row that has replaced the message.
        let start = value.count > recordBytes ? value.count - recordBytes : value.count
        head = value.withBytes { Array($0[..<start]) }
        if start < value.count { record = value.part(start..<value.count) }
    }

    /// Adds the large value's head to the values of the other keys.
    func complete(_ values: [[UInt8]?]) -> [[UInt8]?] { values + [head] }
}
