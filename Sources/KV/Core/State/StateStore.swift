import Base

/// How much one read of a run of keys may return: whichever limit is reached first ends it.
package struct ScanLimits: Equatable, Sendable {
    /// Keys, values and eight bytes for each row. One row is always returned, however large.
    package var bytesMax: Int
    package var rowsMax: Int

    package init(bytesMax: Int, rowsMax: Int) {
        invariant(bytesMax > 0 && rowsMax > 0, "bad scan limits: \(bytesMax) B, \(rowsMax) rows")
        self.bytesMax = bytesMax
        self.rowsMax = rowsMax
    }
}

/// Rows in key order, as one block of bytes that can be sent on as it is.
///
/// Layout of a row: key length u32, value length u32, key, value.
package struct StateRows: Equatable, Sendable {
    package var bytes: [UInt8]
    package var count: Int
    /// Where the next read goes on; nil if the bounds hold nothing more.
    package var next: [UInt8]?

    package init(bytes: [UInt8], count: Int, next: [UInt8]?) {
        self.bytes = bytes
        self.count = count
        self.next = next
    }

    package func forEach(_ body: (_ key: RawSpan, _ value: RawSpan) -> Void) {
        let span = bytes.span.bytes
        var reader = ByteReader(span)
        do throws(ByteShortage) {
            while !reader.isAtEnd {
                let keyCount = Int(try reader.readUInt32(span))
                let valueCount = Int(try reader.readUInt32(span))
                let key = try reader.take(keyCount)
                let value = try reader.take(valueCount)
                body(span.extracting(key.range), span.extracting(value.range))
            }
        } catch {
            invariantFailed("\(count) rows of \(bytes.count) bytes cannot be read back")
        }
    }
}

/// Reads of applied state. From any thread but a loop's; a damaged value is an error, never served.
package protocol StateView: AnyObject, Sendable {
    /// The values in the order of the keys, nil for each that is absent.
    func get(_ keys: [[UInt8]]) throws(StoreError) -> [[UInt8]?]

    func scan(_ bounds: KeyBounds, _ limits: ScanLimits) throws(StoreError) -> StateRows
}

/// Takes the changes of one checkpoint.
///
/// `put` and `delete` come in strictly rising key order. `deleteRange` may come at any point: it
/// removes what the store held before, and nothing that the same checkpoint puts.
package protocol StateWriter: AnyObject {
    func put(_ key: RawSpan, _ value: RawSpan)
    func delete(_ key: RawSpan)
    func deleteRange(_ bounds: KeyBounds)
}

/// Rows that come over a longer time and take effect all at once, or never if it is let go before.
package protocol StateIntake: StateWriter {
    /// All of it is in the store, and survives a power cut, on return.
    func finish() throws(StoreError)
}

/// Applied state of a node's ranges: ordered keys and values, changed by whole checkpoints alone,
/// so that what is stored always equals a committed prefix of each range's log.
///
/// Keys are the caller's: the applied indexes of ranges are rows like any other. At start each is
/// compared with the position through which the log was compacted: if it is lower, the disk has
/// lost a checkpoint, and the range is damaged. Used from several threads; closed when its last
/// user lets go.
package protocol StateStore: StateView {
    /// Carries out all changes that `body` writes, or none. They survive a power cut on return.
    func ingest(_ body: (any StateWriter) -> Void) throws(StoreError)

    /// As `ingest`, for what is not at hand yet.
    func beginIntake() throws(StoreError) -> any StateIntake

    /// The keys in the bounds as they are now, whatever happens later: for sending a range away. To
    /// be let go soon, since it keeps what was deleted meanwhile.
    func snapshot(of bounds: KeyBounds) throws(StoreError) -> any StateView

    /// Bytes that the keys in the bounds take, roughly.
    func approximateSize(of bounds: KeyBounds) -> Int
}

extension StateView {
    package func get(_ key: [UInt8]) throws(StoreError) -> [UInt8]? { try get([key])[0] }
}

extension StateStore {
    /// Removes every key in the bounds. They survive a power cut no more on return.
    package func deleteRange(_ bounds: KeyBounds) throws(StoreError) {
        try ingest { $0.deleteRange(bounds) }
    }
}
