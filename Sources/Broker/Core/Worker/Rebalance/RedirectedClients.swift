import Base

/// The clients that a node has recently redirected at CONNECT. Many libraries ignore a Server
/// Reference, so their next attempt is admitted.
///
/// ```
///   cell:  the second at which it expires u32 | one bit for each of 32 hashes
/// ```
/// Shared by the node's workers. A client that shares another's bit is admitted at once. If two
/// workers write a cell at the same instant, one client may be redirected a second time.
final class RedirectedClients: Sendable {
    private static let cellCount = 2_048
    private static let memorySeconds: UInt64 = 600

    private let cells = AtomicCells(count: RedirectedClients.cellCount)

    /// Returns false if the client has been redirected already.
    func add(_ client: UInt64, now: Instant) -> Bool {
        let second = now.nanoseconds / 1_000_000_000
        let index = Int(client / 32 % UInt64(Self.cellCount))
        let bit: UInt64 = 1 << (client % 32)
        let cell = cells.load(index)
        let known: UInt64 = second < cell >> 32 ? cell & 0xFFFF_FFFF : 0
        guard known & bit == 0 else { return false }
        let expiry = (second + Self.memorySeconds) << 32
        cells.publish(index, expiry | known | bit)
        return true
    }
}
