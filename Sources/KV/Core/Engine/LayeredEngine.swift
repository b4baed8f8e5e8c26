import Base

/// An in-memory overlay on the node's state store that holds the changes since the last checkpoint.
///
/// ```
///   reads:   top -> frozen -> the state store, which the host reads through its `StateStorePort`
///   writes:  top      freeze: top becomes frozen and is written out      thaw: write is done
/// ```
/// Owned by one worker. A message that is consumed before the next checkpoint never reaches the
/// store, because its insertion and deletion cancel out in `top`. Bounded by
/// `RangeLimits.layerBytesMax`, above which the host starts a checkpoint.
package final class LayeredEngine: Engine {
    private var top = MemoryEngine(isLayer: true)
    /// Read-only. The thread that writes it to the store reads it too.
    private var frozen: MemoryEngine?

    package init() {}

    package func apply(_ batch: borrowing WriteBatch) { top.apply(batch) }

    package func find(_ key: RawSpan) -> FoundValue {
        let found = top.find(key)
        guard case .unknown = found, let frozen else { return found }
        return frozen.find(key)
    }

    /// Scans only the pairs changed since the last freeze, in key order. For tests.
    package func scan(_ bounds: KeyBounds, _ body: (_ key: RawSpan, _ value: RawSpan) -> Bool) {
        top.scan(bounds, body)
    }

    package var count: Int { top.count }

    /// The memory used by the changes since the last freeze.
    package var byteCount: Int { top.byteCount }
    var holdsRecords: Bool { top.recordCount > 0 }
    var holdsFrozenRecords: Bool { (frozen?.recordCount ?? 0) > 0 }
    package var heldBytes: Int { top.heldBytes }

    /// Copies the changes since the last freeze, in the layout of `UnwrittenChanges.latest`.
    package func copyChanges(_ bounds: KeyBounds) -> [UInt8] {
        var writer = ByteWriter(capacity: 256)
        top.scanChanges(bounds) { key, value in
            writer.append(lengthPrefixed32: key)
            writer.append(value == nil ? 0 : 1)
            if let value { writer.append(lengthPrefixed32: RawSpan(_unsafeBytes: value)) }
            return true
        }
        return writer.array
    }

    /// Returns the changes to be written to the store. Later changes go into a new layer.
    package func freeze() -> MemoryEngine {
        invariant(frozen == nil, "cannot freeze a layer while the previous one is being written")
        let layer = top
        frozen = layer
        top = MemoryEngine(isLayer: true)
        return layer
    }

    /// Discards the changes within `bounds`, after the store's rows there have been replaced by
    /// newer ones. Must not be called while a layer is frozen.
    package func forget(_ bounds: KeyBounds) {
        invariant(frozen == nil, "cannot replace rows while a frozen layer is being written")
        top.forget(bounds)
    }

    /// Drops the frozen layer after it has been written.
    package func thaw() { frozen = nil }
}
