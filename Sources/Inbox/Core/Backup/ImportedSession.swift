import Base
import RangeAPI

/// An offline persistent session of another broker, which becomes rows for `InboxRestore`.
///
/// `InboxMachine+Rows` writes the same rows, and Sources/FORMATS.md has their layouts.
package struct ImportedSession {
    /// A queued message.
    package struct Entry {
        /// Nil if the client has sent PUBREC, and only PUBREL is left to send.
        package var record: [UInt8]?
        /// The number of a `sharedBody` with the record, if the entry is not to have its own copy.
        package var body: Int?
        package var qos: UInt8
        package var retain: Bool
        package var expiresAt: WallTime?
        package var subscriptionID: UInt32?
        /// Set if the message may have been sent.
        package var packetID: UInt16?

        package init(record: [UInt8]?, qos: UInt8, retain: Bool) {
            self.record = record
            self.qos = qos
            self.retain = retain
        }
    }

    private static let packetIDCycle = InboxLimits.packetIDWindow + 1

    private let prefix: [UInt8]
    private let limits: QueueLimits
    package var user: [UInt8] = []
    package var expirySeconds = UInt32.max
    /// If nil, the expiry interval starts with the import.
    package var expiresAt: WallTime?
    package var subscriptions: [StoredSubscription] = []
    package var entries: [Entry] = []
    /// The client's QoS 2 messages that await PUBREL, and that have not been published yet.
    package var unreleased: [(packetID: UInt16, record: [UInt8])] = []

    package init(_ name: SessionName, limits: QueueLimits) {
        prefix = InboxKeys.sessionPrefix(name)
        self.limits = limits
    }

    /// The row of a record that several entries refer to. The numbers start at 0.
    package static func sharedBody(_ number: Int, record: [UInt8]) -> InboxRestore.Pair {
        var key = ByteWriter(capacity: 16)
        InboxKeys.appendBody(&key, bucket: 0, id: BodyID(stamp: UInt64(number + 1), ordinal: 0))
        return (key.array, [InboxLimits.formatVersion] + record)
    }

    /// The number of QoS 2 messages in flight that cannot keep their packet IDs.
    package var renumberedCount: Int {
        zip(entries, sequences).count { entry, sequence in
            entry.qos == 2 && entry.packetID.map { UInt64($0) != Self.packetID(sequence) } == true
        }
    }

    /// The meta row comes first. `number` must differ among the sessions of one import.
    package func rows(number: Int, at time: WallTime) -> [InboxRestore.Pair] {
        let incarnation = time.milliseconds << 20 - UInt64(number)
        let sequences = sequences
        var rows = [meta(incarnation, time), counters(sequences, outboxOrigin: incarnation)]
        rows += subscriptions.map { subscription in
            row(.subscription, subscription.filter) {
                $0.append(subscription.options)
                $0.append(bigEndian: subscription.subscriptionID)
            }
        }
        rows += zip(entries, sequences).map { row(of: $0, $1) }
        for (sequence, message) in zip(UInt64(1)..., unreleased) {
            let outbox = row(.outbox, Self.bytes(sequence)) {
                $0.append(bigEndian: UInt64(0))
                $0.append(bigEndian: UInt32(message.record.count))
                $0.append(message.record)
            }
            let id = row(.inbound, Self.bytes(message.packetID)) { $0.append(bigEndian: sequence) }
            rows += [outbox, id]
        }
        return rows
    }

    private static func packetID(_ sequence: UInt64) -> UInt64 {
        1 + (sequence - 1) % packetIDCycle
    }

    /// A packet ID follows from the sequence number. Numbers are skipped so that a message in
    /// flight keeps its ID, by which the client recognizes a duplicate.
    private var sequences: [UInt64] {
        let cycle = Self.packetIDCycle
        func wanted(_ entry: Entry) -> UInt64? {
            entry.packetID.flatMap { (1...cycle).contains(UInt64($0)) ? UInt64($0) : nil }
        }
        var first: UInt64 = 1
        if let index = entries.firstIndex(where: { wanted($0) != nil }),
            let id = wanted(entries[index])
        {
            first = Self.packetID(id + cycle - UInt64(index) % cycle)
        }
        var next = first
        return entries.map { entry in
            let skip = wanted(entry).map { ($0 + cycle - Self.packetID(next)) % cycle } ?? 0
            if next + skip - first < InboxLimits.packetIDWindow { next += skip }
            defer { next += 1 }
            return next
        }
    }

    private func meta(_ incarnation: UInt64, _ time: WallTime) -> InboxRestore.Pair {
        row(.meta, []) {
            $0.append([Session.Kind.stored.rawValue, 0])
            $0.append(bigEndian: incarnation)
            $0.append(bigEndian: UInt64(0))
            $0.append(lengthPrefixed16: user)
            $0.append(bigEndian: expirySeconds)
            let end = expiresAt ?? time.advanced(bySeconds: UInt64(expirySeconds))
            $0.append(bigEndian: end.milliseconds)
            limits.encode(into: &$0)
        }
    }

    private func counters(_ sequences: [UInt64], outboxOrigin: UInt64) -> InboxRestore.Pair {
        let lastSent = entries.lastIndex { $0.packetID != nil || $0.record == nil }
        var numbers: [UInt64] = [
            (sequences.last ?? 0) + 1, lastSent.map { sequences[$0] } ?? 0, 1,
            unreleased.isEmpty ? 0 : outboxOrigin, UInt64(unreleased.count + 1),
        ]
        // Only entries that were never sent may be paged; their numbers have no gaps.
        let resident = max(InboxLimits.residentEntriesOffline, (lastSent ?? 0) + 1)
        if resident < entries.count { numbers += [sequences[resident], 0, 0, 0, 0] }
        return row(.counters, []) { for number in numbers { $0.append(bigEndian: number) } }
    }

    private func row(of entry: Entry, _ sequence: UInt64) -> InboxRestore.Pair {
        let flags = entry.qos | (entry.retain ? 4 : 0)
        guard let record = entry.record else {
            return row(.inFlight, Self.bytes(sequence)) {
                $0.append(flags | SessionQueue.Entry.released)
            }
        }
        return row(.entry, Self.bytes(sequence)) { value in
            value.append(flags | (entry.subscriptionID == nil ? 0 : SessionQueue.Entry.hasIDs))
            value.append(bigEndian: entry.expiresAt?.milliseconds ?? 0)
            value.append(entry.subscriptionID.map { [1] + Self.bytes($0) } ?? [0])
            guard let body = entry.body else { return value.append([0] + record) }
            value.append([1] + InboxKeys.bucketStart(0))
            value.append(bigEndian: UInt64(body + 1))
            value.append(bigEndian: UInt16(0))
            value.append(bigEndian: UInt32(record.count))
        }
    }

    private func row(
        _ kind: InboxKeys.RowKind, _ suffix: [UInt8], _ write: (inout ByteWriter) -> Void
    ) -> InboxRestore.Pair {
        var value = ByteWriter(capacity: 64)
        value.append(InboxLimits.formatVersion)
        write(&value)
        return (prefix + [kind.rawValue] + suffix, value.array)
    }

    private static func bytes(_ number: some FixedWidthInteger) -> [UInt8] {
        withUnsafeBytes(of: number.bigEndian) { Array($0) }
    }
}
