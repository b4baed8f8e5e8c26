/// A growable FIFO queue of bitwise-copyable values, indexed by position from the head.
///
/// The capacity is a power of two. Memory is allocated for the first element, and a large buffer is
/// freed when the queue becomes empty, so that an idle owner holds little or no memory. The owner
/// bounds the count.
@usableFromInline
package struct RingQueue<Element: BitwiseCopyable>: ~Copyable {
    @usableFromInline var base: UnsafeMutablePointer<Element>?
    @usableFromInline var capacity: UInt32
    @usableFromInline var head: UInt32
    @usableFromInline var storedCount: UInt32

    @inlinable
    package init() {
        base = nil
        capacity = 0
        head = 0
        storedCount = 0
    }

    deinit { base?.deallocate() }

    @inlinable @inline(__always)
    package var count: Int { Int(storedCount) }
    @inlinable @inline(__always)
    package var isEmpty: Bool { storedCount == 0 }

    /// Bytes allocated.
    package var byteCount: Int { Int(capacity) * MemoryLayout<Element>.stride }

    /// The element at a position counted from the head.
    @inlinable
    package subscript(position: Int) -> Element {
        @inline(__always)
        get { base.unsafelyUnwrapped[slot(position)] }
        @inline(__always)
        nonmutating set { base.unsafelyUnwrapped[slot(position)] = newValue }
    }

    @inlinable @inline(__always)
    func slot(_ position: Int) -> Int {
        invariant(
            UInt(bitPattern: position) < UInt(storedCount), "queue position out of bounds")
        return Int((head &+ UInt32(truncatingIfNeeded: position)) & (capacity &- 1))
    }

    @inlinable @inline(__always)
    package mutating func append(_ element: Element) {
        if storedCount == capacity { grow() }
        base.unsafelyUnwrapped[Int((head &+ storedCount) & (capacity &- 1))] = element
        storedCount &+= 1
    }

    /// Appends the same element several times.
    @inlinable
    package mutating func append(repeating element: Element, count: Int) {
        for _ in 0..<count { append(element) }
    }

    @inlinable @inline(__always)
    @discardableResult
    package mutating func removeFirst() -> Element {
        let element = self[0]
        head = (head &+ 1) & (capacity &- 1)
        storedCount &-= 1
        if storedCount == 0 { emptied() }
        return element
    }

    @inlinable
    @discardableResult
    package mutating func removeLast() -> Element {
        let element = self[count &- 1]
        storedCount &-= 1
        if storedCount == 0 { emptied() }
        return element
    }

    @inlinable
    package mutating func removeAll() {
        base?.deallocate()
        base = nil
        capacity = 0
        head = 0
        storedCount = 0
    }

    /// Called when the queue becomes empty. Keeps a small buffer, so that a queue that holds one
    /// element at a time does not allocate repeatedly.
    @inlinable
    mutating func emptied() {
        head = 0
        if Int(capacity) &* MemoryLayout<Element>.stride > 256 { removeAll() }
    }

    @usableFromInline
    mutating func grow() {
        let larger = max(capacity * 2, 8)
        let memory = UnsafeMutablePointer<Element>.allocate(capacity: Int(larger))
        for position in 0..<Int(storedCount) {
            memory[position] = base.unsafelyUnwrapped[slot(position)]
        }
        base?.deallocate()
        base = memory
        capacity = larger
        head = 0
    }
}
