import Base
import MQTT

/// The unacknowledged publishes of one client, in arrival order.
///
/// ```
///    base                         base + entries.count
///     | done | open | done | open |          PUBACK and PUBREC are sent from the front only,
///       ^ sent next                          so they keep the order of arrival
/// ```
/// Owned by its session. [MQTT-4.6.0-2] requires this order for PUBACKs, and [MQTT-4.6.0-3] for
/// PUBRECs. The caller bounds the number of entries by the Receive Maximum.
package struct InboundWindow: ~Copyable {
    /// One unacknowledged QoS 1 or 2 PUBLISH. It has eight bytes, so that `RingQueue` keeps the
    /// buffer for 32 of them between reads.
    package struct Entry: BitwiseCopyable {
        /// When the PUBLISH was read; see `LatencyMetrics.stamp`.
        var readAt: UInt32
        package var packetID: UInt16
        package var qos: QoS
        fileprivate var outcome: ReasonCode?

        package var isDone: Bool { outcome != nil }
        /// Valid only once `isDone` is true.
        package var reasonCode: ReasonCode { outcome ?? .success }
    }

    private var entries = RingQueue<Entry>()
    /// The serial of the first entry. Serials increase by one per PUBLISH and wrap around. Declared
    /// after the ring to use its four bytes of tail padding.
    private var base: UInt32 = 0
    /// The QoS 2 packet IDs between PUBLISH and PUBREL. A duplicate is not published again
    /// [MQTT-4.3.3-10].
    package private(set) var unreleased = PacketIDSet()

    package init() {}

    /// The publishes that count against the Receive Maximum: QoS 1 until PUBACK, QoS 2 until
    /// PUBCOMP.
    package var unacknowledgedCount: Int { Int(openQoS1) + unreleased.count }
    private var openQoS1: UInt32 = 0

    package var isEmpty: Bool { entries.isEmpty }
    /// The number of publishes whose PUBACK or PUBREC has not been sent.
    package var waitingCount: Int { entries.count }

    /// The waiting publish at `position`; 0 is the oldest.
    package func waiting(at position: Int) -> Entry { entries[position] }

    /// The number of waiting publishes before the one with this serial.
    func position(of serial: UInt32) -> Int { Int(serial &- base) }

    /// When a publish that has not been acknowledged was read.
    func readAt(of serial: UInt32) -> UInt32? {
        position(of: serial) < entries.count ? entries[position(of: serial)].readAt : nil
    }

    /// The packet id of a publish that has not been acknowledged.
    package func packetID(of serial: UInt32) -> UInt16? {
        let position = Int(serial &- base)
        return position < entries.count ? entries[position].packetID : nil
    }

    /// Adds a PUBLISH and returns its serial, or nil for a QoS 2 duplicate. For a duplicate,
    /// `isAnswered` tells whether PUBREC must be sent now or will be sent when the first copy is
    /// done.
    @inline(__always)
    package mutating func open(packetID: UInt16, qos: QoS, readAt: UInt32 = 0) -> UInt32? {
        if qos == .exactlyOnce {
            guard unreleased.insert(packetID) else { return nil }
        } else {
            openQoS1 += 1
        }
        entries.append(Entry(readAt: readAt, packetID: packetID, qos: qos, outcome: nil))
        return nextSerial &- 1
    }

    /// The serial that `open` returns next.
    package var nextSerial: UInt32 { base &+ UInt32(entries.count) }

    /// Adds one PUBLISH of a same-topic batch. Returns false if the packet must be handled
    /// individually because an exchange with its packet ID is still in progress. If its outcome is
    /// already known (`isDone`) and its acknowledgement can be sent at once, no entry is added.
    package mutating func pass(packetID: UInt16, qos: QoS, isDone: Bool, readAt: UInt32 = 0) -> Bool
    {
        if qos == .atLeastOnce {
            if unreleased.count > 0, unreleased.contains(packetID) { return false }
        } else {
            if isOpenQoS1(packetID) || !unreleased.insert(packetID) { return false }
        }
        if isDone, isEmpty { return true }
        if qos == .atLeastOnce { openQoS1 += 1 }
        entries.append(
            Entry(readAt: readAt, packetID: packetID, qos: qos, outcome: isDone ? .success : nil))
        return true
    }

    /// Whether an exchange with this packet ID is in progress.
    package func isOpen(_ packetID: UInt16) -> Bool {
        if unreleased.contains(packetID) { return true }
        return isOpenQoS1(packetID)
    }

    /// Whether a QoS 1 PUBLISH with this packet ID is still waiting for its PUBACK.
    package func isOpenQoS1(_ packetID: UInt16) -> Bool {
        guard openQoS1 > 0 else { return false }
        for position in 0..<entries.count where entries[position].packetID == packetID {
            if entries[position].qos == .atLeastOnce { return true }
        }
        return false
    }

    /// Whether PUBREC has been sent for the first copy of a duplicate QoS 2 PUBLISH.
    package func isAnswered(_ packetID: UInt16) -> Bool {
        for position in 0..<entries.count where entries[position].packetID == packetID {
            if entries[position].qos == .exactlyOnce { return false }
        }
        return true
    }

    /// Records the outcome of the publish with this serial. Stale serials are ignored.
    @inline(__always)
    package mutating func complete(_ serial: UInt32, _ reasonCode: ReasonCode) {
        let position = Int(serial &- base)
        guard position < entries.count else { return }
        entries[position].outcome = reasonCode
    }

    /// Removes and returns the oldest entry if it is done, so that its acknowledgement can be sent.
    @inline(__always)
    package mutating func popDone() -> Entry? {
        guard !entries.isEmpty, entries[0].isDone else { return nil }
        let entry = entries.removeFirst()
        base &+= 1
        if entry.qos == .exactlyOnce {
            if entry.reasonCode.isFailure { _ = unreleased.remove(entry.packetID) }
        } else {
            openQoS1 -= 1
        }
        return entry
    }

    /// Handles PUBREL, which ends the QoS 2 exchange. Returns false if the packet ID is unknown.
    package mutating func release(_ packetID: UInt16) -> Bool { unreleased.remove(packetID) }

    /// Restores a packet ID that a resumed persistent session had not released.
    package mutating func restore(unreleased packetID: UInt16) { _ = unreleased.insert(packetID) }
}
