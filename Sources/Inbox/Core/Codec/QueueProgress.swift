import Base

/// A query from a publisher's worker for how far a subscriber has consumed its queue.
package struct ProgressQuery: Equatable, Sendable {
    /// A subscriber that has not reached a target in time.
    package struct Timeout: Equatable, Sendable {
        /// The values from the earlier `QueueProgress` response.
        package var ownerEpoch: OwnerEpoch
        package var target: UInt64

        package init(ownerEpoch: OwnerEpoch, target: UInt64) {
            self.ownerEpoch = ownerEpoch
            self.target = target
        }
    }

    package var session: SessionName
    /// See `InsertTerms.backlogBytesMax`.
    package var backlogBytesMax: UInt64
    package var tenantLevel: TenantStorageLevel
    /// If set, the leader disconnects that subscriber unless it has reached the target by now.
    package var timeout: Timeout?

    package init(
        session: SessionName, backlogBytesMax: UInt64 = .max,
        tenantLevel: TenantStorageLevel = .withinLimit, timeout: Timeout? = nil
    ) {
        self.session = session
        self.backlogBytesMax = backlogBytesMax
        self.tenantLevel = tenantLevel
        self.timeout = timeout
    }

    func encode(into writer: inout ByteWriter) {
        session.encode(into: &writer)
        writer.append(bigEndian: backlogBytesMax)
        writer.append((timeout == nil ? 0 : 1) | tenantLevel.rawValue << 1)
        guard let timeout else { return }
        writer.append(bigEndian: timeout.ownerEpoch.rawValue)
        writer.append(bigEndian: timeout.target)
    }

    init(_ fields: inout FieldReader) {
        session = SessionName(&fields)
        backlogBytesMax = fields.u64()
        let flags = fields.u8()
        tenantLevel = TenantStorageLevel(bits: flags >> 1)
        if flags & 1 != 0 {
            timeout = Timeout(ownerEpoch: OwnerEpoch(fields.u64()), target: fields.u64())
        }
    }
}

/// The response to a `ProgressQuery`.
package struct QueueProgress: Equatable, Sendable {
    /// Whether publishers have to wait for the queue.
    package enum State: UInt8, Sendable {
        /// The queue is empty, does not exist, or has room and no connected subscriber.
        case open = 0
        /// The queue is nearly full, and a subscriber is connected.
        case congested = 1
        /// The queue is over its limit, and no subscriber is connected.
        case full = 2
        /// The queue has room, and a subscriber is connected.
        case draining = 3
    }

    package var state = State.open
    /// The owner epoch of the session's connection, or `.none` for a group.
    package var ownerEpoch = OwnerEpoch.none
    /// The number of messages that have left the queue since it was created.
    package var consumed: UInt64 = 0
    /// Messages that were stored before this response may be acknowledged once `consumed` reaches
    /// this value.
    package var target: UInt64 = 0
    /// Sequence of the oldest entry; `UInt64.max` if the queue is empty.
    package var oldestSequence = UInt64.max
    /// Sequence of the newest entry that was ever added to the queue.
    package var newestSequence: UInt64 = 0

    package init() {}

    package static func decode(_ bytes: [UInt8]) -> QueueProgress? {
        InboxResult.decode(bytes) { fields in
            var progress = QueueProgress()
            if let state = State(rawValue: fields.u8()) {
                progress.state = state
            } else {
                fields.fail()
            }
            progress.ownerEpoch = OwnerEpoch(fields.u64())
            progress.consumed = fields.u64()
            progress.target = fields.u64()
            progress.oldestSequence = fields.u64()
            progress.newestSequence = fields.u64()
            return progress
        }
    }

    func encode(into writer: inout ByteWriter) {
        writer.append(state.rawValue)
        writer.append(bigEndian: ownerEpoch.rawValue)
        writer.append(bigEndian: consumed)
        writer.append(bigEndian: target)
        writer.append(bigEndian: oldestSequence)
        writer.append(bigEndian: newestSequence)
    }
}
