import Base
import MQTT
import RangeAPI

/// Adapts the inbox rows of a backup to the ranges of a new node. It is given all rows twice: first
/// to `survey`, and then to `rewrite`.
///
/// - Each range gets its own copy of the shared bodies that its queues refer to.
/// - Each range gets a fence for every old node. The machine then ends their connections, group
///   memberships and intents, exactly as if the nodes had died.
/// - A group's persistent members are made to match the sessions' subscriptions, because a group
///   and its members may have been exported at different times.
/// - A member keeps only the marks of the group's entries that are taken. The group may use the
///   numbers of the others again, and the member would discard those messages as duplicates.
///
/// Its memory grows with the shared bodies and the group members, as that of the node does.
package struct InboxRestore {
    /// A key and its value.
    package typealias Pair = (key: [UInt8], value: [UInt8])

    private struct Group {
        let limits: QueueLimits
        var members: Set<[UInt8]> = []
        var hasRecord = false
    }

    /// The node to which members without a subscription are assigned, so that a fence removes them.
    private static let formerMembersNode = NodeID(.max)
    /// The position of the record's kind in a meta row.
    private static let kindOffset = 1
    /// The position of the flags in the row of a taken entry.
    private static let flagsOffset = 1

    /// The first bucket of each new range, ascending.
    private let starts: [UInt16]
    /// For each shared body, one bit for each new range that refers to it.
    private var bodyRanges: [InboxRowReader.SharedBody: UInt64] = [:]
    private var groups: [SessionName: Group] = [:]
    private var oldNodes: Set<NodeID> = []
    /// The origins and the identities under which groups move entries into their members' queues.
    private var groupOrigins: Set<UInt64> = []
    private var takenIdentities: Set<UInt64> = []

    /// `ranges` are the bounds of the new ranges in key order, at most 64.
    package init(ranges: [KeyBounds]) {
        invariant((1...UInt64.bitWidth).contains(ranges.count), "\(ranges.count) inbox ranges")
        starts = ranges.map { UInt16(InboxKeys.buckets(in: $0).lowerBound) }
    }

    // MARK: First pass

    package mutating func survey(_ row: InboxRowReader.Row, of record: InboxRowReader.Record?) {
        guard let record else { return }
        switch row {
        case .meta:
            if let node = record.node { oldNodes.insert(node) }
            if QueueRole(record.name.clientID) == .group { groupOrigins.insert(record.incarnation) }
        case .taken(let sequence, _):
            takenIdentities.insert(
                PendingSources.identity(ofEntry: sequence, inGroup: record.name.clientID))
        case .message(let body?, _): bodyRanges[body, default: 0] |= 1 << range(of: record.bucket)
        case .intent(let carrier): if !carrier.isHomeWorker { oldNodes.insert(carrier.node) }
        case .obsolete, .subscription, .message, .body, .member, .mark, .streamMessage,
            .delayedMessage, .other:
            break
        }
    }

    /// Records that a persistent session has a subscription to a group.
    package mutating func addMember(_ session: InboxRowReader.Record, to group: SessionName) {
        groups[group, default: Group(limits: session.limits.forGroup)].members.insert(
            GroupMemberName.stored(session.name.clientID, incarnation: session.incarnation))
    }

    // MARK: Second pass

    /// Returns the rows that replace one row of the backup.
    package mutating func rewrite(
        _ row: InboxRowReader.Row, of record: InboxRowReader.Record?, _ pair: Pair
    ) -> [Pair] {
        if case .body(let body) = row { return copies(of: body, pair.value) }
        guard let record else { return [] }
        var (key, value) = pair
        switch row {
        case .obsolete: return []
        case .meta where groups[record.name] != nil:
            groups[record.name]?.hasRecord = true
            value[Self.kindOffset] = Session.Kind.group.rawValue
        case .message(let body?, let offset):
            let bucket = max(body.bucket, starts[range(of: record.bucket)])
            value.replaceSubrange(offset..<offset + 2, with: InboxKeys.bucketStart(bucket))
        case .member(let name): key = key.dropLast(name.count) + member(name, of: record.name)
        case .taken(_, let name):
            // A transfer outlasts its member, and needs the name to find that member's queue.
            guard value[Self.flagsOffset] & GroupRecord.Taken.transferFlag == 0 else { break }
            value = value.dropLast(name.count) + member(name, of: record.name)
        case .mark(let identity, let origin):
            if groupOrigins.contains(origin), !takenIdentities.contains(identity) { return [] }
        case .meta, .subscription, .message, .body, .intent, .streamMessage, .delayedMessage,
            .other:
            break
        }
        return [(key, value)]
    }

    /// Returns the rows to add after the second pass. `time` is the latest time in the backup.
    package func remainingRows(at time: WallTime) -> [Pair] {
        var rows: [Pair] = []
        for (name, group) in groups {
            let prefix = InboxKeys.sessionPrefix(name)
            if !group.hasRecord {
                rows.append((prefix + [InboxKeys.RowKind.meta.rawValue], meta(group.limits, time)))
            }
            for member in group.members {
                let key = prefix + [InboxKeys.RowKind.member.rawValue] + member
                rows.append((key, [InboxLimits.formatVersion]))
            }
        }
        return rows + starts.flatMap { start in oldNodes.map { fence($0, at: start) } }
    }

    private func range(of bucket: UInt16) -> Int { starts.lastIndex { $0 <= bucket } ?? 0 }

    private func copies(of body: InboxRowReader.SharedBody, _ value: [UInt8]) -> [Pair] {
        let ranges = bodyRanges[body] ?? 0
        return starts.indices.filter { ranges & 1 << $0 != 0 }.map { range in
            var key = ByteWriter(capacity: 16)
            InboxKeys.appendBody(&key, bucket: max(body.bucket, starts[range]), id: body.id)
            return (key.array, value)
        }
    }

    /// Returns the name under which a member is restored.
    private mutating func member(_ name: [UInt8], of group: SessionName) -> [UInt8] {
        if groups[group]?.members.contains(name) == true { return name }
        if let transient = InboxMember(name) {
            oldNodes.insert(transient.node)
            return name
        }
        oldNodes.insert(Self.formerMembersNode)
        let address = WorkerAddress(node: Self.formerMembersNode, worker: WorkerIndex(0))
        return GroupMemberName.transient(address, LivenessEpoch(1), connectionToken: 0) + name
    }

    /// The meta row of a new group; see `InboxMachine.putMeta`.
    private func meta(_ limits: QueueLimits, _ time: WallTime) -> [UInt8] {
        let position = ApplyPosition(index: 0, time: time, term: 0, isLeader: false)
        var value = ByteWriter(capacity: 64)
        value.append([InboxLimits.formatVersion, Session.Kind.group.rawValue, 0])
        value.append(bigEndian: BodyID.stamp(time, position))
        // No owner epoch, principal, expiry interval or expiry time.
        value.append([UInt8](repeating: 0, count: 8 + 2 + 4 + 8))
        limits.encode(into: &value)
        return value.array
    }

    /// The row of a fence of all epochs whose sweep has not begun; see `InboxMachine+Fences`.
    private func fence(_ node: NodeID, at start: UInt16) -> Pair {
        var key = ByteWriter(capacity: 16)
        key.append(InboxKeys.bucketStart(start) + [InboxMachine.fenceArea])
        key.append(bigEndian: node.rawValue)
        var value = ByteWriter(capacity: 16)
        value.append(InboxLimits.formatVersion)
        value.append(bigEndian: UInt64.max)
        value.append(bigEndian: UInt32(0))
        return (key.array, value.array)
    }
}
