import Base

/// One counter of the connections in one part of a worker's session table, at one instant.
///
/// The caller keeps it and sends it back a moment later, and the worker then ranks the connections
/// by the difference. So a rate needs no state in the worker, and nothing on a message's path.
///
/// ```
///   worker u16 | cell u32 | optional next cell u32 | taken at u64 | list of entries, u64 each
///   entry:  offset from the first cell u16 | low bits of the generation u16 | of the count u32
/// ```
package struct TrafficBaseline: Equatable, Sendable, WireRecord {
    package private(set) var worker: WorkerIndex
    package private(set) var cell: UInt32
    /// Nil after the last part.
    package var nextCell: UInt32?
    /// On the worker's clock.
    package private(set) var takenAt: Instant
    /// In the order of the cells. A connection whose count is 0 has no entry.
    private var entries: [UInt64] = []

    package init(worker: WorkerIndex, cell: UInt32, takenAt: Instant) {
        self.worker = worker
        self.cell = cell
        self.takenAt = takenAt
    }

    package var byteCount: Int { entries.count * MemoryLayout<UInt64>.size }

    /// Call it in the order of the cells.
    package mutating func add(_ count: UInt64, cell: Int, generation: UInt32) {
        guard count > 0 else { return }
        entries.append(key(cell, generation) << 32 | count & 0xFFFF_FFFF)
    }

    /// How much a count has risen. All of it is new if the cell had another connection, or none.
    package func rise(to count: UInt64, cell: Int, generation: UInt32) -> UInt64 {
        let wanted = key(cell, generation)
        let index = entries.indices.partitionPoint { entries[$0] >> 32 >= wanted }
        guard index < entries.count, entries[index] >> 32 == wanted else { return count }
        return (count &- entries[index]) & 0xFFFF_FFFF
    }

    private func key(_ cell: Int, _ generation: UInt32) -> UInt64 {
        UInt64(UInt16(truncatingIfNeeded: cell - Int(self.cell))) << 16
            | UInt64(generation & 0xFFFF)
    }

    package static var blank: Self {
        Self(worker: WorkerIndex(0), cell: 0, takenAt: Instant(nanoseconds: 0))
    }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&worker)
        wire.field(&cell)
        wire.field(&nextCell)
        wire.field(&takenAt)
        wire.field(&entries)
    }
}
