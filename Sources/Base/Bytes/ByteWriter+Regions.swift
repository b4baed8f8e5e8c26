extension ByteWriter {
    /// Appends `count` bytes, all of which `fill` must write in place. For encoders that know their
    /// exact size in advance.
    @inlinable
    package mutating func append(
        count: Int, filledBy fill: (UnsafeMutableRawPointer) -> Void
    ) {
        invariant(count >= 0, "negative append size \(count)")
        reserve(count)
        fill(base + countStorage)
        countStorage &+= count
    }

    /// Inserts a gap of `count` bytes at `offset`, so that a length can be written in front of data
    /// that has already been encoded. The gap's content is undefined until it is patched.
    package mutating func openGap(_ count: Int, at offset: Int) {
        invariant(
            count >= 0 && offset >= 0 && offset <= countStorage,
            "invalid gap of \(count) bytes at offset \(offset) in \(countStorage) bytes")
        reserve(count)
        let position = base + offset
        memmoveBytes(to: position + count, from: position, count: countStorage - offset)
        countStorage += count
    }

    /// Overlapping copy.
    private func memmoveBytes(
        to target: UnsafeMutableRawPointer, from source: UnsafeMutableRawPointer, count: Int
    ) {
        guard count > 0 else { return }
        // copyMemory allows overlap: it is a memmove.
        target.copyMemory(from: source, byteCount: count)
    }
}
