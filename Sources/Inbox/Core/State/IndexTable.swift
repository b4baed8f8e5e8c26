import Base

/// A hash table from externally stored keys to the indices of a slab. The caller compares the keys.
struct IndexTable: ~Copyable {
    /// A handle is an index plus one.
    private var table = HandleTable()

    init() {}

    /// The index with this tag that `isMatch` accepts, or -1.
    @inline(__always)
    func find(_ tag: UInt32, _ isMatch: (Int32) -> Bool) -> Int32 {
        var position = Int(tag)
        while true {
            let index = Int32(bitPattern: table.candidate(tag, &position)) &- 1
            if index < 0 || isMatch(index) { return index }
        }
    }

    /// Adds an index, which must not be in the table.
    mutating func insert(_ tag: UInt32, _ index: Int32) {
        table.insert(tag, UInt32(bitPattern: index &+ 1))
    }

    /// Removes an index, which must be in the table.
    mutating func remove(_ tag: UInt32, _ index: Int32) {
        let wasPresent = table.remove(tag, UInt32(bitPattern: index &+ 1))
        invariant(wasPresent, "index \(index) is not in the table")
    }

    /// The allocated size in bytes.
    var byteCount: Int { table.byteCount }
}

/// Interns tenant names as small reference-counted numbers. Sessions and owners store the number.
struct TenantTable: ~Copyable {
    private var names: [[UInt8]] = []
    private var users: [Int32] = []
    private var free: [UInt32] = []
    private var table = IndexTable()
    private let hash: TableHash

    init(hash: TableHash) { self.hash = hash }

    private func tag(_ name: UnsafeRawBufferPointer) -> UInt32 {
        UInt32(truncatingIfNeeded: hash.hash(name))
    }

    /// Returns the number of a tenant, or nil if nothing refers to the tenant.
    func find(_ name: UnsafeRawBufferPointer) -> UInt32? {
        let index = table.find(tag(name)) { index in
            names[Int(index)].withUnsafeBytes { equal($0, name) }
        }
        return index < 0 ? nil : UInt32(index)
    }

    func find(_ name: [UInt8]) -> UInt32? { name.withUnsafeBytes { find($0) } }

    func name(_ tenant: UInt32) -> [UInt8] { names[Int(tenant)] }

    /// Adds a reference to a tenant and returns its number.
    mutating func retain(_ name: [UInt8]) -> UInt32 {
        if let known = find(name) {
            users[Int(known)] += 1
            return known
        }
        let number: UInt32
        if let reused = free.popLast() {
            number = reused
            names[Int(number)] = name
            users[Int(number)] = 1
        } else {
            number = UInt32(names.count)
            names.append(name)
            users.append(1)
        }
        name.withUnsafeBytes { table.insert(tag($0), Int32(number)) }
        return number
    }

    mutating func release(_ tenant: UInt32, count: Int32 = 1) {
        users[Int(tenant)] -= count
        guard users[Int(tenant)] == 0 else { return }
        names[Int(tenant)].withUnsafeBytes { table.remove(tag($0), Int32(tenant)) }
        names[Int(tenant)] = []
        free.append(tenant)
    }
}

/// Whether two buffers contain the same bytes.
@inline(__always)
func equal(_ left: UnsafeRawBufferPointer, _ right: UnsafeRawBufferPointer) -> Bool {
    guard left.count == right.count else { return false }
    var offset = 0
    while offset &+ 8 <= left.count {
        if left.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
            != right.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
        {
            return false
        }
        offset &+= 8
    }
    if offset > 0 {
        let last = left.count &- 8
        return left.loadUnaligned(fromByteOffset: last, as: UInt64.self)
            == right.loadUnaligned(fromByteOffset: last, as: UInt64.self)
    }
    while offset < left.count {
        if left[offset] != right[offset] { return false }
        offset &+= 1
    }
    return true
}
