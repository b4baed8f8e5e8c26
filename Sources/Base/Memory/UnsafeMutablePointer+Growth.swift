extension UnsafeMutablePointer {
    /// Moves a full table into an allocation of twice its capacity, and frees the old one.
    /// All `capacity` elements must be initialized.
    @inlinable
    package mutating func reallocate(doubling capacity: inout Int) {
        let larger = Self.allocate(capacity: capacity * 2)
        larger.moveInitialize(from: self, count: capacity)
        deallocate()
        self = larger
        capacity *= 2
    }
}
