import Base

/// A replica's state at one log index, as far as the state store does not have it.
package struct ChecksumRequest: Sendable {
    let range: RangeID
    /// The bounds of the range's rows in the state store.
    let bounds: KeyBounds
    let compared: ComparedState
    /// The changes since the last checkpoint: key bytes32, has value u8, value bytes32.
    let changes: [UInt8]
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
/// checkpointed. Used by one thread at a time. Memory use is one slice and the changed keys.
package final class ChecksumScan {
    private let request: ChecksumRequest
    private let view: any StateView
    /// The keys that remain to be read; nil at the end.
    private var rest: KeyBounds?
    /// The keys whose stored values are outdated. Nil before the first slice.
    private var changedKeys: Set<[UInt8]>?
    private var sum: UInt64
    private var rowCount: UInt64 = 0
    /// Nil until the scan has ended.
    package private(set) var result: ChecksumResult?

    /// `view` must contain every checkpoint that began before the request, and no later one.
    package init(_ request: ChecksumRequest, view: any StateView) {
        self.request = request
        self.view = view
        rest = request.bounds
        sum = BucketHash.hash(request.compared.summary)
    }

    /// Reads the next slice and returns its size in bytes.
    package func advance(_ limits: ScanLimits) throws(StoreError) -> Int {
        guard let bounds = rest else { return 0 }
        if changedKeys == nil { changedKeys = try begin() }
        let changed = changedKeys ?? []
        let rows = try view.scan(bounds, limits)
        rows.forEach { storedKey, value in
            let key = storedKey.extracting(1..<storedKey.byteCount)
            if changed.isEmpty || !changed.contains(key.array) { add(key, value) }
        }
        rest = rows.next.map { KeyBounds(start: $0, end: bounds.end) }
        if rest == nil { result = .checksum(sum, rows: rowCount) }
        return rows.bytes.count
    }

    /// Adds the changes and returns their keys.
    private func begin() throws(StoreError) -> Set<[UInt8]> {
        // The metadata row is older than the request. Reading it only checks its block.
        _ = try view.get(AppliedState.key(request.range))
        let changes = request.changes
        let bytes = changes.span.bytes
        var reader = ByteReader(bytes)
        var keys: Set<[UInt8]> = []
        do throws(ByteShortage) {
            while !reader.isAtEnd {
                let key = try reader.takeLengthPrefixed32(bytes)
                keys.insert(bytes.array(key))
                guard try reader.readUInt8(bytes) != 0 else { continue }
                let value = try reader.takeLengthPrefixed32(bytes)
                add(bytes.extracting(key.range), bytes.extracting(value.range))
            }
        } catch {
            invariantFailed("the changes of \(request.range) cannot be read back")
        }
        return keys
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
