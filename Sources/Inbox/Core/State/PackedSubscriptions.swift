import Base
import RangeAPI

/// A view of subscriptions that are packed into consecutive bytes, sorted by filter.
///
/// ```
///   subscription: filter length u16 | options u8 | subscription id u32 | filter
/// ```
/// The order is that of the rows, so a session that was loaded lists its subscriptions like one
/// that stayed in memory. A search is linear, so the owner keeps the list short.
struct PackedSubscriptions {
    /// A longer list is divided, unless it has a single subscription.
    static var bytesMax: Int { 1_024 }
    static var headBytes: Int { 7 }

    let bytes: UnsafeRawBufferPointer

    static func pack(_ subscription: StoredSubscription) -> ByteWriter {
        var writer = ByteWriter(capacity: subscription.filter.count + headBytes)
        writer.append(bigEndian: UInt16(subscription.filter.count))
        writer.append(subscription.options)
        writer.append(bigEndian: subscription.subscriptionID)
        writer.append(subscription.filter)
        return writer
    }

    /// The offset after the subscription at `offset`.
    func end(of offset: Int) -> Int {
        let count = UInt16(bigEndian: bytes.loadUnaligned(fromByteOffset: offset, as: UInt16.self))
        return offset + Self.headBytes + Int(count)
    }

    func filter(at offset: Int) -> UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(rebasing: bytes[offset + Self.headBytes..<end(of: offset)])
    }

    func subscription(at offset: Int) -> StoredSubscription {
        let id = bytes.loadUnaligned(fromByteOffset: offset + 3, as: UInt32.self)
        return StoredSubscription(
            filter: [UInt8](filter(at: offset)), options: bytes[offset + 2],
            subscriptionID: UInt32(bigEndian: id))
    }

    /// The bytes of the subscription to `wanted`. If there is none, the range is empty and lies
    /// where that subscription belongs. The subscriptions before `start` must sort before it.
    func range(of wanted: [UInt8], from start: Int = 0) -> Range<Int> {
        var offset = start
        while offset < bytes.count {
            let order = wanted.withUnsafeBytes { KeyOrder.compare($0, filter(at: offset)) }
            if order == 0 { return offset..<end(of: offset) }
            if order < 0 { break }
            offset = end(of: offset)
        }
        return offset..<offset
    }

    func subscription(_ filter: [UInt8]) -> StoredSubscription? {
        range(of: filter).first.map(subscription(at:))
    }

    /// The offset of a subscription by its position, or the end.
    func offset(skipping count: Int) -> Int {
        var (offset, left) = (0, count)
        while left > 0, offset < bytes.count { (offset, left) = (end(of: offset), left - 1) }
        return offset
    }

    /// Calls `body` with each subscription from `start` on. Returns false as soon as it does.
    @discardableResult
    func forEach(from start: Int, _ body: (StoredSubscription) -> Bool) -> Bool {
        var offset = start
        while offset < bytes.count {
            guard body(subscription(at: offset)) else { return false }
            offset = end(of: offset)
        }
        return true
    }
}
