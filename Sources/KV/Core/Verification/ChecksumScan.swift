import Base

/// A replica's state at one log index, as far as the state store does not have it.
package struct ChecksumRequest: Sendable {
    let range: RangeID
    /// The bounds of the range's rows in the state store.
    let bounds: KeyBounds
    let compared: ComparedState
    let changes: UnwrittenChanges
}

/// What a replica found when it read its state.
package enum ChecksumResult: Equatable, Sendable {
    case checksum(UInt64, rows: UInt64)
    /// The state store reported corruption.
    case damaged
    /// The replica could not be read now, for example because it was in the middle of a split.
    case unavailable
}

/// Computes the checksum of a range in slices, from a view of the state store and the changes that
/// the view lacks.
///
/// The checksum is the sum of the rows' hashes, so it does not depend on which rows have been
/// checkpointed. Used by one thread at a time.
package final class ChecksumScan {
    private let request: ChecksumRequest
    private let view: any StateView
    /// Nil before the first slice.
    private var rows: RangeRows?
    private var sum: UInt64
    private var rowCount: UInt64 = 0
    /// Nil until the scan has ended.
    package private(set) var result: ChecksumResult?

    /// `view` must contain every checkpoint that began before the request, and no later one.
    package init(_ request: ChecksumRequest, view: any StateView) {
        self.request = request
        self.view = view
        sum = BucketHash.hash(request.compared.summary)
    }

    /// Reads the next slice and returns its size in bytes.
    package func advance(_ limits: ScanLimits) throws(StoreError) -> Int {
        if rows == nil { try begin() }
        guard var rows = rows.take() else { return 0 }
        defer { self.rows = rows }
        let slice = try rows.next(limits)
        slice.forEach { key, value in add(key.extracting(1..<key.byteCount), value) }
        if rows.isAtEnd { result = .checksum(sum, rows: rowCount) }
        return slice.bytes.count
    }

    private func begin() throws(StoreError) {
        // The metadata row is older than the request. Reading it only checks its block.
        _ = try view.get(AppliedState.key(request.range))
        rows = RangeRows(in: request.bounds, of: view, with: request.changes)
    }

    private func add(_ key: RawSpan, _ value: RawSpan) {
        guard let count = request.compared.rows(key, value) else { return }
        let keyHash = key.withUnsafeBytes { BucketHash.hash($0) }
        let valueHash = value.withUnsafeBytes {
            BucketHash.hash(UnsafeRawBufferPointer(rebasing: $0.prefix(count)))
        }
        // Mix the two, so that swapping the values of two rows changes the sum.
        var mixer = SeededRandom(seed: keyHash &* 3 &+ valueHash)
        sum &+= mixer.next()
        rowCount += 1
    }
}
