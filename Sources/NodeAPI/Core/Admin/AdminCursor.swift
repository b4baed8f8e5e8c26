import Base

/// A pagination cursor for listing persistent sessions. The position is also the routing key of the
/// range to query next.
///
/// ```
///  position s16
/// ```
package struct AdminCursor: Equatable {
    package var position: [UInt8] = []

    package init(position: [UInt8]) { self.position = position }

    /// Decodes a cursor. Empty bytes mean the start of the list. Returns nil for an invalid cursor.
    package init?(_ bytes: [UInt8]) {
        if bytes.isEmpty { return }
        position = Array(bytes.dropFirst(2))
        guard position.count <= UInt16.max, encoded == bytes else { return nil }
    }

    /// The cursor of a page that ends at `position`. Both are empty after the last page.
    package static func next(at position: [UInt8]) -> [UInt8] {
        position.isEmpty ? [] : AdminCursor(position: position).encoded
    }

    package var encoded: [UInt8] {
        var writer = ByteWriter(capacity: 2 + position.count)
        writer.append(lengthPrefixed16: position)
        return writer.array
    }
}

/// A pagination cursor for listing a node's connected sessions: the worker and session index at
/// which to continue.
///
/// ```
///  worker u16 | cell u32
/// ```
package struct AdminWorkerCursor: Equatable {
    package var worker: WorkerIndex
    package var cell: UInt32

    package init(worker: WorkerIndex, cell: UInt32) {
        self.worker = worker
        self.cell = cell
    }

    /// Decodes a cursor. Empty bytes mean the start of the list. Returns nil for an invalid cursor.
    package init?(_ bytes: [UInt8]) {
        guard bytes.isEmpty || bytes.count == 6 else { return nil }
        let value = bytes.reduce(UInt64(0)) { $0 << 8 | UInt64($1) }
        worker = WorkerIndex(UInt16(value >> 32))
        cell = UInt32(truncatingIfNeeded: value)
    }

    package var bytes: [UInt8] {
        var writer = ByteWriter(capacity: 6)
        writer.append(bigEndian: worker.rawValue)
        writer.append(bigEndian: cell)
        return writer.array
    }
}
