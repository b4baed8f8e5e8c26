import Base

/// Owns one reference to a record, for holders that are not on the hot path.
final class HeldRecord {
    let block: SharedBlock

    /// Takes over a reference of the caller.
    init(_ block: SharedBlock) { self.block = block }

    deinit { block.release() }
}
