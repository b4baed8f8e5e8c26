extension UnsafeMutablePointer {
    /// Sorts `count` elements, and keeps the order of equal ones. If `precedes` throws, all
    /// elements are still there, in some order.
    ///
    /// Each short run is sorted by insertion. Two neighboring runs of the same length are then
    /// merged at once, while they are in the cache. After the last run, all that remain are merged.
    @inlinable
    func mergeSort(count: Int, by precedes: (Pointee, Pointee) throws -> Bool) rethrows {
        // Like the standard library, this sorts up to 63 elements without an allocation.
        let isOneRun = count < 64
        let runLength = isOneRun ? 64 : 16
        let scratch = isOneRun ? self : Self.allocate(capacity: count)
        defer { if !isOneRun { scratch.deallocate() } }
        var end = 0
        while end < count {
            let start = end
            end = Swift.min(start &+ runLength, count)
            try (self + start).insertionSort(count: end &- start, by: precedes)
            var length = runLength
            while length < end, end == count || end & length == 0 {
                let low = (end &- 1) & ~(2 &* length &- 1)
                if low &+ length < end {
                    try (self + low).merge(at: length, count: end &- low, scratch, by: precedes)
                }
                length &*= 2
            }
        }
    }

    @inlinable @inline(__always)
    func insertionSort(count: Int, by precedes: (Pointee, Pointee) throws -> Bool) rethrows {
        var sortedCount = 1
        while sortedCount < count {
            var later = self + sortedCount
            while later != self, try precedes(later.pointee, (later - 1).pointee) {
                swap(&later.pointee, &(later - 1).pointee)
                later -= 1
            }
            sortedCount &+= 1
        }
    }

    /// Merges the sorted elements before `middle` with those from `middle` on. Neither part may be
    /// empty. `scratch` is uninitialized memory for the first part.
    @inlinable @inline(__always)
    func merge(
        at middle: Int, count: Int, _ scratch: Self, by precedes: (Pointee, Pointee) throws -> Bool
    ) rethrows {
        guard try precedes(self[middle], self[middle &- 1]) else { return }
        scratch.moveInitialize(from: self, count: middle)
        var left = scratch
        var right = self + middle
        var target = self
        // The gap from `target` to `right` always has room for the rest of the first part.
        defer { target.moveInitialize(from: left, count: right - target) }
        while target != right, right != self + count {
            if try precedes(right.pointee, left.pointee) {
                target.initialize(to: right.move())
                right += 1
            } else {
                target.initialize(to: left.move())
                left += 1
            }
            target += 1
        }
    }
}
