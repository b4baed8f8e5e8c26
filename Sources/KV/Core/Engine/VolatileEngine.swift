/// An engine that stores nothing. It is for machines that keep all their state in memory and never
/// read it back, on a node without persistent storage.
///
/// Used for dist, whose trie is then the only copy. A second copy of every route would double the
/// memory for no benefit.
package final class VolatileEngine: Engine {
    package init() {}
    package func apply(_ batch: borrowing WriteBatch) {}
    package func find(_ key: RawSpan) -> FoundValue { .deleted }
    package func scan(_ bounds: KeyBounds, _ body: (RawSpan, RawSpan) -> Bool) {}
    package var count: Int { 0 }
}
