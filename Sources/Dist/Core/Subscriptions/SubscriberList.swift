import Base

/// The subscribers of a filter that has more than one on a worker. The list is a plain array that
/// gets an index by session once it is long.
///
/// ```
///   block:  capacity u32 | unused u32 | address of the index u64 | subscribers ...
///   index:  a `HandleTable` from the hash of a session to its position plus one
/// ```
/// The list's owner stores the element count. A removal moves the last subscriber into the gap.
@usableFromInline
struct SubscriberList {
    private(set) var base: UnsafeMutableRawPointer

    @inlinable static var header: Int { 16 }
    /// Lists up to this length are searched linearly.
    static var indexedFrom: Int { 128 }

    init(base: UnsafeMutableRawPointer) { self.base = base }

    init(capacity: Int) {
        base = .allocate(byteCount: Self.header + capacity * 8, alignment: 8)
        base.storeBytes(of: UInt32(capacity), as: UInt32.self)
        base.storeBytes(of: 0, toByteOffset: 8, as: UInt.self)
    }

    var entries: UnsafeMutablePointer<Subscriber> {
        (base + Self.header).assumingMemoryBound(to: Subscriber.self)
    }

    private var capacity: Int { Int(base.load(as: UInt32.self)) }
    private var index: UnsafeMutablePointer<HandleTable>? {
        UnsafeMutablePointer(bitPattern: base.load(fromByteOffset: 8, as: UInt.self))
    }

    var byteCount: Int {
        guard let index else { return Self.header + capacity * 8 }
        return Self.header + capacity * 8 + index.pointee.byteCount
    }

    func deallocate() {
        dropIndex()
        base.deallocate()
    }

    func position(of session: Int32, _ count: Int, _ hasher: TableHash) -> Int? {
        guard let index else {
            for position in 0..<count where entries[position].session == session {
                return position
            }
            return nil
        }
        let tag = tag(session, hasher)
        var probe = Int(tag)
        while true {
            let position = Int(index.pointee.candidate(tag, &probe)) - 1
            if position < 0 { return nil }
            if entries[position].session == session { return position }
        }
    }

    mutating func append(_ subscriber: Subscriber, _ count: Int, _ hasher: TableHash) {
        if count == capacity { resize(to: capacity * 2, count) }
        entries[count] = subscriber
        if let index {
            index.pointee.insert(tag(subscriber.session, hasher), UInt32(count + 1))
        } else if count + 1 > Self.indexedFrom {
            buildIndex(count + 1, hasher)
        }
    }

    mutating func remove(at position: Int, _ count: Int, _ hasher: TableHash) {
        let last = entries[count - 1]
        if let index {
            index.pointee.remove(tag(entries[position].session, hasher), UInt32(position + 1))
            if position < count - 1 {
                index.pointee.replace(
                    tag(last.session, hasher), UInt32(count), with: UInt32(position + 1))
            }
        }
        entries[position] = last
        if count - 1 < Self.indexedFrom / 2 { dropIndex() }
        if capacity > 8, (count - 1) * 4 < capacity { resize(to: capacity / 2, count - 1) }
    }

    private mutating func resize(to capacity: Int, _ count: Int) {
        let other = UnsafeMutableRawPointer.allocate(
            byteCount: Self.header + capacity * 8, alignment: 8)
        other.copyMemory(from: base, byteCount: Self.header + count * 8)
        other.storeBytes(of: UInt32(capacity), as: UInt32.self)
        base.deallocate()
        base = other
    }

    // MARK: Index

    private func tag(_ session: Int32, _ hasher: TableHash) -> UInt32 {
        UInt32(truncatingIfNeeded: hasher.hash(UInt64(UInt32(bitPattern: session))))
    }

    private func dropIndex() {
        guard let index else { return }
        index.deinitialize(count: 1)
        index.deallocate()
        base.storeBytes(of: 0, toByteOffset: 8, as: UInt.self)
    }

    private func buildIndex(_ count: Int, _ hasher: TableHash) {
        let table = UnsafeMutablePointer<HandleTable>.allocate(capacity: 1)
        table.initialize(to: HandleTable())
        base.storeBytes(of: UInt(bitPattern: table), toByteOffset: 8, as: UInt.self)
        for position in 0..<count {
            table.pointee.insert(tag(entries[position].session, hasher), UInt32(position + 1))
        }
    }
}
