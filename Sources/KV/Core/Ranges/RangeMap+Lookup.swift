import Base

extension RangeMap {
    /// This map's descriptor of a range that the caller has another descriptor of. A split keeps
    /// the start key of the lower half, so a binary search nearly always finds it.
    func descriptor(of known: RangeDescriptor) -> RangeDescriptor? {
        let found = descriptor(known.id.store, at: known.bounds.start)
        return found?.id == known.id ? found : descriptor(known.id)
    }
}
