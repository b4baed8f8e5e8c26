import Base
import Inbox
import MQTT

/// The QoS 1 and 2 messages that are in flight to a client, indexed by sequence.
///
/// The packet ID is a function of the sequence (`PushMessage.packetID`). It needs no table, and a
/// persistent session need not store it, because every owner computes the same ID. Higher packet
/// IDs are reserved for messages that a persistent session holds for a shared group, which are not
/// part of its own queue.
/// ```
///    base                                next
///     | PUBACK | finished | PUBREC | ... |    one byte each; finished ones leave the front
/// ```
/// Owned by its session. Both the distance from `base` to `next` and the count are at most `span`.
/// The count is also bounded by the client's Receive Maximum [MQTT-3.3.4-9].
package struct OutboundWindow: ~Copyable {
    /// The step of the QoS exchange that a message is waiting for.
    package enum Phase: UInt8, BitwiseCopyable {
        case finished
        case awaitsPuback
        case awaitsPubrec
        /// PUBREC has arrived, but the persistent session has not committed it yet.
        case awaitsCommit
        case awaitsPubcomp
    }

    /// The maximum number of sequences from the oldest in-flight message to the newest.
    package static let span = Int(InboxLimits.packetIDWindow)

    private var phases = RingQueue<Phase>()
    /// Declared after the ring to use its four bytes of tail padding.
    private var openCount: UInt32 = 0
    /// Sequence of the first phase in the ring.
    package private(set) var base: UInt64
    /// The number of messages whose exchange has not finished.
    package var inFlight: Int { Int(openCount) }

    package init(firstSequence: UInt64 = 1) { base = firstSequence }

    /// The sequence that follows the newest.
    package var next: UInt64 { base + UInt64(phases.count) }

    package static func packetID(of sequence: UInt64) -> UInt16 {
        PushMessage.packetID(ofSequence: sequence)
    }

    /// Whether `sequence` can be opened without two open messages sharing a packet id.
    package func hasRoom(for sequence: UInt64) -> Bool {
        phases.isEmpty || sequence < base + UInt64(Self.span)
    }

    /// Adds the message with this sequence, which must be at least `next`. Skipped sequences count
    /// as finished.
    package mutating func open(_ sequence: UInt64, _ phase: Phase) {
        invariant(
            sequence >= next && hasRoom(for: sequence),
            "cannot open sequence \(sequence); next is \(next)")
        if phases.isEmpty { base = sequence }
        while next < sequence { phases.append(.finished) }
        phases.append(phase)
        openCount += 1
    }

    /// How many more consecutive sequences can be opened before two would share a packet ID.
    package var room: Int { Self.span - phases.count }

    /// Opens the next `count` sequences and returns the packet ID of the first.
    package mutating func open(count: Int, _ phase: Phase) -> UInt16 {
        invariant(count <= room, "cannot open \(count) sequences; room for \(room)")
        let first = next
        phases.append(repeating: phase, count: count)
        openCount += UInt32(count)
        return Self.packetID(of: first)
    }

    /// The packet ID of the sequence after the one with `packetID`.
    @inline(__always)
    package static func packetID(behind packetID: UInt16) -> UInt16 {
        packetID < InboxLimits.leasedPacketIDs.lowerBound - 1 ? packetID + 1 : 1
    }

    /// Handles a batch of acknowledgements, each four bytes long and ending in a packet ID. Moves
    /// their messages from `phase` to `next`, stopping at the first that is not the next
    /// consecutive sequence or is in another phase. Returns the number handled.
    package mutating func advance(
        _ packets: UnsafeRawBufferPointer, from phase: Phase, to next: Phase
    ) -> Int {
        func packetID(_ number: Int) -> UInt16 {
            UInt16(
                bigEndian: packets.loadUnaligned(fromByteOffset: number &* 4 &+ 2, as: UInt16.self))
        }
        var expected = packetID(0)
        guard let first = sequence(of: expected) else { return 0 }
        let start = Int(first - base)
        let most = min(packets.count / 4, phases.count - start)
        var count = 0
        while count < most, phases[start &+ count] == phase, packetID(count) == expected {
            phases[start &+ count] = next
            expected = Self.packetID(behind: expected)
            count &+= 1
        }
        if next == .finished {
            openCount -= UInt32(count)
            trimFinished()
        }
        return count
    }

    /// The open sequence with this packet id.
    package func sequence(of packetID: UInt16) -> UInt64? {
        guard packetID > 0, packetID < InboxLimits.leasedPacketIDs.lowerBound else { return nil }
        let cycle = InboxLimits.packetIDWindow + 1
        let offset = (UInt64(packetID) + cycle - UInt64(Self.packetID(of: base))) % cycle
        guard offset < UInt64(phases.count), phases[Int(offset)] != .finished else { return nil }
        return base + offset
    }

    package func phase(of sequence: UInt64) -> Phase {
        guard sequence >= base, sequence < next else { return .finished }
        return phases[Int(sequence - base)]
    }

    package mutating func advance(_ sequence: UInt64, to phase: Phase) {
        invariant(
            sequence >= base && sequence < next, "sequence \(sequence) is outside \(base)..<\(next)"
        )
        phases[Int(sequence - base)] = phase
    }

    /// Ends the exchange of `sequence`, so that its packet ID can be reused.
    package mutating func finish(_ sequence: UInt64) {
        guard phase(of: sequence) != .finished else { return }
        phases[Int(sequence - base)] = .finished
        openCount -= 1
        trimFinished()
    }

    private mutating func trimFinished() {
        while !phases.isEmpty, phases[0] == .finished {
            phases.removeFirst()
            base += 1
        }
    }
}
