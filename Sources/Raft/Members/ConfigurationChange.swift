import Base

/// The part of a configuration change that affects one replica.
package struct ReplicaChange: Equatable, Sendable {
    /// The raw values are part of the log format.
    package enum Kind: UInt8, Sendable {
        case addVoter = 0
        case remove = 1
        /// Has no effect on Raft. The change's context carries information for the state machine.
        case update = 2
        case addLearner = 3
    }

    package var kind: Kind
    package var replica: ReplicaID

    package init(_ kind: Kind, _ replica: ReplicaID) {
        self.kind = kind
        self.replica = replica
    }
}

/// A change of a group's membership, as stored in the log.
///
/// A value with no changes and an automatic transition leaves the joint configuration.
package struct ConfigurationChange: Equatable, Sendable {
    /// Whether the change uses a joint configuration, and how that configuration is left.
    package enum Transition: UInt8, Sendable {
        /// Uses a joint configuration only if more than one replica changes, and leaves it
        /// automatically.
        case automatic = 0
        /// Always uses a joint configuration, and leaves it automatically.
        case jointImplicit = 1
        /// Always uses a joint configuration, and leaves it when an empty change is proposed.
        case jointExplicit = 2
    }

    package var transition: Transition
    package var changes: [ReplicaChange]
    /// Opaque data for the state machine.
    package var context: [UInt8]

    package init(
        _ changes: [ReplicaChange], transition: Transition = .automatic, context: [UInt8] = []
    ) {
        self.changes = changes
        self.transition = transition
        self.context = context
    }

    package var leavesJoint: Bool { transition == .automatic && changes.isEmpty }
    package var entersJoint: Bool { transition != .automatic || changes.count > 1 }
}

/// The log encoding: version u8 = 1, transition u8, count u16, then (kind u8, replica u64) for each
/// change, then the context up to the end. An empty payload is the change that leaves a joint
/// configuration. The leader proposes that change automatically, and its empty payload ensures that
/// no size limit can reject it.
extension ConfigurationChange {
    package var payload: [UInt8] {
        var writer = ByteWriter(capacity: 4 + changes.count * 9 + context.count)
        writer.append(1 as UInt8)
        writer.append(transition.rawValue)
        writer.append(bigEndian: UInt16(clamping: changes.count))
        for change in changes.prefix(Int(UInt16.max)) {
            writer.append(change.kind.rawValue)
            writer.append(bigEndian: change.replica.rawValue)
        }
        writer.append(context)
        return writer.array
    }

    /// Returns nil if the payload is malformed, which is possible because it may come from another
    /// node.
    package init?(payload: [UInt8]) {
        self.init([])
        if payload.isEmpty { return }
        let isWhole = payload.withRawSpan { bytes in
            var reader = ByteReader(bytes)
            do throws(ByteShortage) {
                return try read(&reader, bytes)
            } catch {
                return false
            }
        }
        if !isWhole { return nil }
    }

    private mutating func read(
        _ reader: inout ByteReader, _ bytes: RawSpan
    ) throws(ByteShortage) -> Bool {
        guard try reader.readUInt8(bytes) == 1,
            let transition = Transition(rawValue: try reader.readUInt8(bytes))
        else { return false }
        self.transition = transition
        for _ in 0..<(try reader.readUInt16(bytes)) {
            guard let kind = ReplicaChange.Kind(rawValue: try reader.readUInt8(bytes)) else {
                return false
            }
            changes.append(ReplicaChange(kind, ReplicaID(try reader.readUInt64(bytes))))
        }
        context = bytes.array(try reader.take(reader.remaining))
        return true
    }
}
