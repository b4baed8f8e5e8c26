/// The closed-loop send window of one publisher: the packet ids in flight, with their intended send
/// times.
///
/// ```
///   free ids: [a b c ... | ]            a stack; empty means that the window is full
///   times:    by id, with the QoS 2 phase in the lowest bit
/// ```
/// Uses one allocation of 14 bytes per id, made when the client first publishes. Ids range from
/// `base + 1` to `base + capacity`. Owned by its publisher and confined to one loop.
package struct PacketIDWindow {
    private var memory: UnsafeMutablePointer<UInt64>?
    private(set) var capacity: UInt16 = 0
    package private(set) var freeCount: UInt16 = 0
    /// The ids up to this one belong to the client's other publishers.
    let base: UInt16

    package init(base: UInt16 = 0) { self.base = base }

    package var isOpen: Bool { freeCount > 0 }
    var inFlight: Int { Int(capacity) - Int(freeCount) }

    /// Frees all ids and sets the window's capacity.
    package mutating func reset(capacity wanted: Int) {
        let wanted = UInt16(clamping: max(wanted, 1))
        if wanted != capacity {
            free()
            let bytes = Int(wanted) * 14
            memory = .allocate(capacity: (bytes + 7) / 8)
            capacity = wanted
        }
        freeCount = capacity
        for index in 0..<Int(capacity) {
            ids[index] = base + capacity - UInt16(index)
            times[index] = 0
        }
    }

    package mutating func free() {
        memory?.deallocate()
        memory = nil
        capacity = 0
        freeCount = 0
    }

    /// Allocates an id for a message. `isOpen` must be true.
    package mutating func take(intended: UInt64, sequence: UInt32 = 0) -> UInt16 {
        freeCount -= 1
        let id = ids[Int(freeCount)]
        times[slot(id)] = intended & ~1
        sequences[slot(id)] = sequence
        return id
    }

    package enum Step {
        /// The message is complete. The value is its intended send time.
        case done(intended: UInt64)
        /// QoS 2: a PUBREL must be sent.
        case released
        /// The id is not in flight, or not in this phase.
        case unknown
    }

    /// Handles PUBACK, PUBCOMP, or a PUBREC with a failure code.
    package mutating func finish(_ id: UInt16, wasReleased: Bool) -> Step {
        guard isInFlight(id), (times[slot(id)] & 1 == 1) == wasReleased else {
            return .unknown
        }
        let intended = times[slot(id)]
        times[slot(id)] = 0
        ids[Int(freeCount)] = id
        freeCount += 1
        return .done(intended: intended)
    }

    /// Handles PUBREC. A duplicate PUBREC gets another PUBREL.
    package mutating func release(_ id: UInt16) -> Step {
        guard isInFlight(id) else { return .unknown }
        times[slot(id)] |= 1
        return .released
    }

    /// The sequence number of the last message with this id.
    func sequence(of id: UInt16) -> UInt32 { sequences[slot(id)] }

    /// The messages in flight, in the order in which they were sent.
    var messages: [(id: UInt16, sequence: UInt32, intended: UInt64, isReleased: Bool)] {
        guard inFlight > 0 else { return [] }
        return (base + 1...base + capacity).filter(isInFlight).sorted {
            sequence(of: $0) < sequence(of: $1)
        }.map { id in
            let time = times[slot(id)]
            return (id, sequence(of: id), time, time & 1 == 1)
        }
    }

    private func isInFlight(_ id: UInt16) -> Bool {
        id > base && id - base <= capacity && times[slot(id)] != 0
    }

    @inline(__always)
    private func slot(_ id: UInt16) -> Int { Int(id &- base) &- 1 }

    private var times: UnsafeMutablePointer<UInt64> { memory.unsafelyUnwrapped }

    private var sequences: UnsafeMutablePointer<UInt32> {
        UnsafeMutableRawPointer(times + Int(capacity)).assumingMemoryBound(to: UInt32.self)
    }

    private var ids: UnsafeMutablePointer<UInt16> {
        UnsafeMutableRawPointer(sequences + Int(capacity))
            .assumingMemoryBound(to: UInt16.self)
    }
}
