import Base

/// A session's client ID and principal, stored in one exactly sized allocation. Set once, by
/// CONNECT.
///
/// ```
///   block:  client id count u16 | principal count u16 | client id | principal
/// ```
/// Two arrays would cost 16 bytes in the session and two 32-byte heap headers. The pointers stay
/// valid until the session is freed.
struct SessionNames: ~Copyable {
    private static let headerBytes = 4
    private var block: UnsafeMutableRawPointer?

    /// Creates empty names, for use before CONNECT.
    init() {}

    /// Returns nil if either name is longer than 65,535 bytes. That can happen because an
    /// authenticator may return any user name.
    init?(clientID: [UInt8], principal: [UInt8]) {
        let clientCount = clientID.count
        let principalCount = principal.count
        guard let clientSize = UInt16(exactly: clientCount),
            let principalSize = UInt16(exactly: principalCount)
        else { return nil }
        let memory = UnsafeMutableRawPointer.allocate(
            byteCount: Self.headerBytes + clientCount + principalCount, alignment: 8)
        memory.storeBytes(of: clientSize, as: UInt16.self)
        memory.storeBytes(of: principalSize, toByteOffset: 2, as: UInt16.self)
        let names = memory + Self.headerBytes
        clientID.withUnsafeBytes {
            UnsafeMutableRawBufferPointer(start: names, count: clientCount).copyMemory(from: $0)
        }
        principal.withUnsafeBytes {
            UnsafeMutableRawBufferPointer(start: names + clientCount, count: principalCount)
                .copyMemory(from: $0)
        }
        block = memory
    }

    deinit { block?.deallocate() }

    private func count(at offset: Int) -> Int {
        block.map { Int($0.load(fromByteOffset: offset, as: UInt16.self)) } ?? 0
    }

    private func part(_ offset: Int, _ count: Int) -> UnsafeRawBufferPointer {
        guard let block, count > 0 else { return UnsafeRawBufferPointer(start: nil, count: 0) }
        return UnsafeRawBufferPointer(start: block + Self.headerBytes + offset, count: count)
    }

    func prefetch() { UnsafeRawPointer(block)?.prefetch(byteCount: Self.headerBytes) }

    var clientID: UnsafeRawBufferPointer { part(0, count(at: 0)) }
    var principal: UnsafeRawBufferPointer { part(count(at: 0), count(at: 2)) }

    /// The size of the allocation including allocator overhead: 8 bytes of header, rounded up to a
    /// multiple of 16.
    var byteCount: Int {
        guard block != nil else { return 0 }
        return max(32, (Self.headerBytes + count(at: 0) + count(at: 2) + 8 + 15) / 16 * 16)
    }
}
