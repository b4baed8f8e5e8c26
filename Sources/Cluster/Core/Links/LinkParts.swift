import Base

/// Splits a long block into parts at frame boundaries. A short block is a single part.
///
/// ```
///   block:  length u32 (of what follows) | ...     length u32 | ...     length u32 | ...
///           part ─────────────────────────────────────────────────┤ part ────────────┤
/// ```
/// Bytes after the last complete frame belong to the last part. This is a view, valid only as long
/// as the bytes are.
struct LinkParts {
    let bytes: UnsafeRawBufferPointer
    private let bytesMax: Int
    /// The number of parts. `largest` is the size of the largest part.
    let count: Int
    private let largest: Int

    init(_ bytes: UnsafeRawBufferPointer, bytesMax: Int) {
        self.bytes = bytes
        self.bytesMax = bytesMax
        var count = 0
        var largest = 0
        Self.walk(bytes, bytesMax) { part in
            count += 1
            largest = max(largest, part.count)
        }
        self.count = count
        self.largest = largest
    }

    func isWithin(_ limit: Int) -> Bool { largest <= limit }

    func forEach(_ body: (UnsafeRawBufferPointer) -> Void) { Self.walk(bytes, bytesMax, body) }

    private static func walk(
        _ bytes: UnsafeRawBufferPointer, _ bytesMax: Int, _ body: (UnsafeRawBufferPointer) -> Void
    ) {
        var start = 0
        var end = 0
        while bytes.count - start > bytesMax {
            let next = frameEnd(bytes, end)
            if next - start > bytesMax, end > start {
                body(UnsafeRawBufferPointer(rebasing: bytes[start..<end]))
                start = end
            }
            end = next
            if end == bytes.count { break }
        }
        body(UnsafeRawBufferPointer(rebasing: bytes[start...]))
    }

    private static func frameEnd(_ bytes: UnsafeRawBufferPointer, _ start: Int) -> Int {
        guard bytes.count - start >= 4 else { return bytes.count }
        let end = start + 4 + Int(LinkFrame.load(bytes, start, UInt32.self))
        return min(end, bytes.count)
    }
}
