// These methods hide those of the standard library throughout the package, and return the same
// results. The compiler optimizes a copy of the sort for each of some 300 calls. The standard
// library's sort consists of many functions, so its copies take much longer to compile.

extension Sequence {
    /// The elements in the given order. Equal elements keep their order.
    @inlinable
    package func sorted(by precedes: (Element, Element) throws -> Bool) rethrows -> [Element] {
        var elements = ContiguousArray(self)
        try elements.withUnsafeMutableBufferPointer { buffer in
            guard let base = buffer.baseAddress else { return }
            try base.mergeSort(count: buffer.count, by: precedes)
        }
        return Array(elements)
    }
}

extension Sequence where Element: Comparable {
    /// The elements in ascending order. Equal elements keep their order.
    @inlinable
    package func sorted() -> [Element] { sorted(by: <) }
}
