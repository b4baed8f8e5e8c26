extension Range where Bound == Int {
    /// Binary search. Returns the first index for which `isAtOrAfter` holds, or `upperBound` if
    /// there is none. The predicate must hold for every index after that one too.
    @inlinable @inline(__always)
    package func partitionPoint(where isAtOrAfter: (Int) -> Bool) -> Int {
        var low = lowerBound
        var high = upperBound
        while low < high {
            let middle = low &+ (high &- low) >> 1
            if isAtOrAfter(middle) { high = middle } else { low = middle &+ 1 }
        }
        return low
    }
}
