/// The client IDs of an insert command's receivers, in order.
///
/// Most commands have one receiver with a short ID. That ID is stored inline, without an
/// allocation.
struct ReceiverNames {
    private typealias Inline = (UInt64, UInt64, UInt64, UInt64, UInt64)

    /// The first ID if it fits. The IDs are `inline` followed by `bytes`.
    private var inline: Inline = (0, 0, 0, 0, 0)
    private var inlineCount = 0
    private var bytes: [UInt8] = []
    /// The offsets in `bytes` of the second and later client IDs.
    private var starts: [Int32] = []
    private(set) var count = 0

    mutating func append(_ clientID: UnsafeRawBufferPointer) {
        defer { count += 1 }
        if count == 0, clientID.count <= MemoryLayout<Inline>.size {
            withUnsafeMutableBytes(of: &inline) { $0.copyMemory(from: clientID) }
            inlineCount = clientID.count
            return
        }
        if count > 0 { starts.append(Int32(truncatingIfNeeded: bytes.count)) }
        bytes.append(contentsOf: clientID)
    }

    mutating func removeAll() {
        if !starts.isEmpty {
            self = ReceiverNames()
        } else if !bytes.isEmpty {
            // One long ID, such as a group's, is usually followed by another.
            bytes.removeAll(keepingCapacity: true)
        }
        (count, inlineCount) = (0, 0)
        inline = (0, 0, 0, 0, 0)
    }

    /// Whether both lists hold one and the same client ID.
    func isSingle(like other: ReceiverNames) -> Bool {
        count == 1 && other.count == 1 && inlineCount == other.inlineCount && inline == other.inline
            && bytes == other.bytes
    }

    /// The client IDs at the given indices.
    func chosen(_ positions: [Int]) -> ReceiverNames {
        var names = ReceiverNames()
        for position in positions { self[position].withUnsafeBytes { names.append($0) } }
        return names
    }

    subscript(index: Int) -> ArraySlice<UInt8> {
        if index == 0, inlineCount > 0 {
            return withUnsafeBytes(of: inline) { ArraySlice($0.prefix(inlineCount)) }
        }
        let start = index == 0 ? 0 : Int(starts[index - 1])
        let end = index < starts.count ? Int(starts[index]) : bytes.count
        return bytes[start..<end]
    }
}
