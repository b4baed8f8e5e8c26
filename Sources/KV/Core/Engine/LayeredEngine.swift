import Base

/// What has changed since the node's state store was last written, over that store.
///
/// ```
///  reads:   top -> frozen -> the store below, asked by the host through its `StateStorePort`
///  writes:  top          freeze: top becomes frozen, and is written below      thaw: it is there
/// ```
/// Owned by one worker. A message that is consumed before the next checkpoint never reaches the
/// store: its insertion and its deletion meet in `top`. Bounded by `RangeLimits.layerBytesMax`,
/// above which the host asks for a checkpoint.
package final class LayeredEngine: Engine {
    private var top = MemoryEngine(isLayer: true)
    /// Read only, and by the thread that writes it below, too.
    private var frozen: MemoryEngine?

    package init() {}

    package func apply(_ batch: borrowing WriteBatch) { top.apply(batch) }

    package func find(_ key: RawSpan) -> MemoryEngine.Found {
        let found = top.find(key)
        guard case .unknown = found, let frozen else { return found }
        return frozen.find(key)
    }

    /// Pairs that are not below, in key order: for tests.
    package func scan(_ bounds: KeyBounds, _ body: (_ key: RawSpan, _ value: RawSpan) -> Bool) {
        top.scan(bounds, body)
    }

    package var count: Int { top.count }

    /// Memory of what changed since the last freeze.
    package var byteCount: Int { top.byteCount }

    /// Hands out what has changed, to be written below; later changes go into a new layer.
    func freeze() -> MemoryEngine {
        invariant(frozen == nil, "cannot freeze a layer while the previous one is being written")
        let layer = top
        frozen = layer
        top = MemoryEngine(isLayer: true)
        return layer
    }

    /// What lies below in the bounds has been replaced: nothing here is newer. Not while a layer is
    /// frozen.
    func forget(_ bounds: KeyBounds) {
        invariant(frozen == nil, "cannot replace rows while a frozen layer is being written")
        top.forget(bounds)
    }

    /// The frozen layer has been written.
    func thaw() { frozen = nil }
}
