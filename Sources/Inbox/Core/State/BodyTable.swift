import Base
import RangeAPI

/// The message bodies that several queues of the range share, with one reference count per body.
struct BodyTable: ~Copyable {
    /// A body in the storage engine.
    struct Body {
        var id: BodyID
        var bucket: UInt16
        /// The number of entries that refer to the body.
        var count: UInt32
        var byteCount: UInt32
    }

    private struct Key: Hashable {
        var id: BodyID
        var bucket: UInt16
    }

    private var slab = Slab<Body>()
    /// The ledger line that each body is charged to, by the body's index.
    private var lines: [UsageLedger.Line?] = []
    /// The size of all bodies.
    private(set) var byteCount: UInt64 = 0
    /// Maps a body's key to its index. Used only while loading, because stored entries refer to
    /// bodies by key.
    private var byKey: [Key: Int32] = [:]

    init() {}

    var count: Int { slab.count }

    subscript(index: Int32) -> UnsafeMutablePointer<Body> { slab[pointer: index] }

    mutating func insert(_ body: Body, chargedTo line: UsageLedger.Line) -> Int32 {
        let index = slab.insert(body)
        while lines.count <= index { lines.append(nil) }
        lines[Int(index)] = line
        line.amounts.storedBytes += Int(body.byteCount)
        byteCount += UInt64(body.byteCount)
        return index
    }

    mutating func remove(_ index: Int32) {
        releaseUsage(of: index)
        byteCount -= UInt64(slab.remove(index).byteCount)
    }

    /// Takes every body off its tenant's usage, before the replica is closed.
    mutating func releaseUsage() {
        for index in lines.indices { releaseUsage(of: Int32(index)) }
    }

    private mutating func releaseUsage(of index: Int32) {
        guard let line = lines[Int(index)].take() else { return }
        line.amounts.storedBytes -= Int(self[index].pointee.byteCount)
    }

    /// Adds a reference to the body that a loaded entry refers to, and returns the body's index.
    mutating func retainLoaded(
        _ id: BodyID, bucket: UInt16, byteCount: UInt32, chargedTo line: UsageLedger.Line
    ) -> Int32 {
        let key = Key(id: id, bucket: bucket)
        if let known = byKey[key] {
            slab[pointer: known].pointee.count += 1
            return known
        }
        let index = insert(
            Body(id: id, bucket: bucket, count: 1, byteCount: byteCount), chargedTo: line)
        byKey[key] = index
        return index
    }

    mutating func finishLoading() {
        if !byKey.isEmpty { byKey = [:] }
    }
}
