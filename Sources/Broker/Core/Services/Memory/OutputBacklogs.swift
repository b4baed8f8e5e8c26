import Base
import MQTT

/// The connections of one worker that have unsent output, and what is charged for each.
///
/// A write charges an upper bound. The review replaces it by the port's count, and removes the
/// connections that have caught up. Owned by the `OutputWriter`; at most one entry per connection.
///
/// An exact count at each write would cost every packet.
struct OutputBacklogs {
    /// One connection's unsent output.
    struct Entry {
        let session: SessionHandle
        var charged = 0
        var unsent = 0
        /// Whether the last review found the output waiting for the client.
        var isStalled = false
        /// A sample of the latest packets: their size, and the QoS 0 messages among them.
        var sampledBytes = 0
        var sampledQoS0 = 0
        var readRate = ReadRate()
        /// The most unsent bytes that QoS 0 messages were allowed to reach.
        var burstBytes = 0

        /// The QoS 0 messages in the output. It may be encrypted, so the sample decides.
        var unsentQoS0: Int {
            isStalled && sampledBytes > 0
                ? (unsent * sampledQoS0 + sampledBytes - 1) / sampledBytes : 0
        }
    }

    /// Output below this size is part of a connection's fixed cost.
    static var bytesMin: Int { 4 << 10 }
    /// Only this many packets of a write are decoded, so a large batch costs no more than a small
    /// one.
    private static var sampledPerWrite: Int { 4 }

    private var entries: [Entry] = []
    /// By session index: the position in `entries` plus one, or 0.
    private var positions: [Int32] = []
    private var nextReviewed = 0

    var count: Int { entries.count }

    private func position(of session: SessionHandle) -> Int? {
        let index = Int(session.index)
        return index < positions.count && positions[index] > 0 ? Int(positions[index]) - 1 : nil
    }

    /// A larger sample starts again, so that it describes recent packets.
    private static var sampleBytesMax: Int { 16 << 20 }

    /// Records that `packets` follow `before` unsent bytes, in a block with `room` left. Returns
    /// the change of the charge.
    mutating func wrote(
        _ packets: UnsafeRawBufferPointer, shared: Int, before: Int, room: Int,
        _ session: SessionHandle
    ) -> Int {
        let at = position(of: session) ?? add(session)
        var entry = entries[at]
        let charged = entry.charged
        entry.unsent = before + packets.count + shared
        entry.charged = min(charged, before) + packets.count + room + 1
        if entry.sampledBytes > entry.unsent, entry.sampledBytes > Self.sampleBytesMax {
            entry.sampledBytes = 0
            entry.sampledQoS0 = 0
        }
        var offset = 0
        for _ in 0..<Self.sampledPerWrite where offset < packets.count {
            if packets[offset] & 0xF6 == 0x30 { entry.sampledQoS0 += 1 }
            let frame = FixedHeader.decode(
                RawSpan(_unsafeBytes: packets), offset: offset, maximumPacketSize: .max)
            offset =
                if case .frame(let header) = frame { offset + header.totalSize } else {
                    packets.count + shared
                }
        }
        entry.sampledBytes += offset
        entries[at] = entry
        return entry.charged - charged
    }

    private mutating func add(_ session: SessionHandle) -> Int {
        while positions.count <= session.index { positions.append(0) }
        entries.append(Entry(session: session))
        positions[Int(session.index)] = Int32(entries.count)
        return entries.count - 1
    }

    /// Returns the connections in rotation. There must be one.
    mutating func nextToReview() -> SessionHandle {
        nextReviewed = (nextReviewed > 0 ? min(nextReviewed, entries.count) : entries.count) - 1
        return entries[nextReviewed].session
    }

    /// Records the port's counts for a stalled connection. Returns the change of the charge.
    mutating func recordStalled(_ session: SessionHandle, held: Int, unsent: Int, now: Instant)
        -> Int
    {
        guard let at = position(of: session) else { return 0 }
        entries[at].isStalled = true
        entries[at].unsent = unsent
        entries[at].readRate.record(sent: Int(session.pointee.traffic.bytesOut) - unsent, now: now)
        return held - exchange(&entries[at].charged, with: held)
    }

    func readRate(of session: SessionHandle) -> ReadRate {
        position(of: session).map { entries[$0].readRate } ?? ReadRate()
    }

    func burstBytes(of session: SessionHandle) -> Int {
        position(of: session).map { entries[$0].burstBytes } ?? 0
    }

    mutating func recordBurst(_ bytes: Int, _ session: SessionHandle) {
        guard let at = position(of: session) else { return }
        entries[at].burstBytes = max(entries[at].burstBytes, bytes)
    }

    mutating func remove(_ session: SessionHandle) -> Entry? {
        guard let at = position(of: session) else { return nil }
        entries.swapAt(at, entries.count - 1)
        positions[Int(entries[at].session.index)] = Int32(at + 1)
        positions[Int(session.index)] = 0
        return entries.removeLast()
    }
}
