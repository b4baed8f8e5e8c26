import Base
import RangeAPI

/// A node whose epochs up to `epoch` are fenced. The value is kept until everything that those
/// epochs held in this range has been released.
struct InboxFence {
    var node: NodeID
    var epoch: LivenessEpoch
    /// The sweep has finished all buckets below this one.
    var nextBucket: Int
    /// Clients could connect while the node was away, so the fence renews no deadline.
    var isInService: Bool
    /// When the sweep began. Zero before `ClusterVersion.timesFencedWills`.
    var time = WallTime.zero

    fileprivate static var inServiceFlag: UInt32 { 1 << 31 }
}

/// Cleans up the connections and group members of a fenced node. Each affected session is treated
/// as if its connection had been lost, so its will is published and its expiry interval starts.
///
/// The sweep runs in steps of whole buckets, identically on all replicas. Its progress is stored:
/// ```
///   fence:  first bucket of the range u16 | 3 | node u64
///   value:  version u8 | epoch u64 | next bucket u32, plus 2^31 for `isInService` | time u64,
///           unless it is zero
/// ```
/// The same log entry also fences the node's lanes, so no command from those epochs is applied
/// later.
extension InboxMachine {
    static let fenceArea: UInt8 = 3

    package func fence(
        _ node: NodeID, through epoch: LivenessEpoch, at position: ApplyPosition,
        output: MachineOutput
    ) {
        advance(to: position)
        // Owners on this node belong to its current epoch and report their own release. Since
        // the first of several equal fences, the next epoch of another node may have owners too.
        if leaderTerm != nil, node != options.home.node, !position.repeatsFence {
            releaseOwners(of: node, output)
        }
        var fence = InboxFence(
            node: node, epoch: epoch, nextBucket: 0, isInService: position.fencesInService)
        if position.version.timesFencedWills { fence.time = time }
        if let known = fences.firstIndex(where: { $0.node == node }) {
            guard fences[known].epoch < epoch else { return }
            fence.time = fences[known].time
            // The sweep that this one replaces may still have had wills to renew.
            if position.version.keepsOutageFences, !fences[known].isInService {
                fence.isInService = false
            }
            fences[known] = fence
        } else {
            fences.append(fence)
            fences.sort { $0.node < $1.node }
        }
        // Store the fence now, because it may wait a long time for another fence's sweep.
        putFence(fence, output)
        sweepFences(position, output)
    }

    /// Whether a connection belongs to a fenced node epoch.
    func isFenced(_ connection: SessionConnection) -> Bool { fence(of: connection) != nil }

    func fence(of connection: SessionConnection) -> InboxFence? {
        fences.first { $0.node == connection.address.node && connection.epoch <= $0.epoch }
    }

    /// Runs one step of the sweep that releases everything held by fenced epochs.
    func sweepFences(_ position: ApplyPosition, _ output: MachineOutput) {
        var done = 0
        var seen = 0
        // This is deterministic, because a bucket has the same records on all replicas.
        func isLong() -> Bool {
            done >= InboxLimits.fencedSessionsPerApply || seen >= InboxLimits.fencedRecordsPerApply
        }
        while let fence = fences.first, !isLong() {
            var bucket = fence.nextBucket
            while bucket < 65_536, !isLong() {
                bucket = sessions.firstOccupiedBucket(from: bucket) ?? 65_535
                // Collect the indices first, because releasing a record may remove it.
                var indices: [Int32] = []
                sessions.forEach(inBucket: bucket) { indices.append($0) }
                for index in indices where releaseFenced(index, fence, position, output) {
                    done += 1
                }
                seen += indices.count
                bucket += 1
            }
            fences[0].nextBucket = bucket
            putFence(fences[0], output)
            if bucket == 65_536 { fences.removeFirst() }
        }
    }

    /// Releases what the fenced epochs held in one record. Returns true if there was anything to
    /// release.
    private func releaseFenced(
        _ index: Int32, _ fence: InboxFence, _ position: ApplyPosition, _ output: MachineOutput
    ) -> Bool {
        let session = sessions[index]
        let hadIntents = takeOverIntents(index, of: fence.node, through: fence.epoch, output)
        if session.pointee.kind == .group {
            // Connections on this node belong to its current epoch, like its owners.
            if fence.node != options.home.node {
                session.pointee.leases?.removeStored(lostWith: fence)
            }
            let lost = (session.pointee.extras?.group.members ?? []).filter {
                InboxMember($0).map { $0.node == fence.node && $0.epoch <= fence.epoch } ?? false
            }
            var exists = true
            for member in lost {
                session.pointee.leases?.remove(member, isBlameless: true)
                awaitReturn(of: member, to: index, output)
                exists = removeMember(index, member, position, output) > 0
            }
            // Removing the last member may have removed the record.
            if exists { dispatchGroup(index, output) }
            return !lost.isEmpty
        }
        guard session.pointee.isConnected else {
            if fence.isInService { return hadIntents }
            let isRenewed = renewExpiryInterval(index, output)
            return renewPostponedWill(index, output) || isRenewed || hadIntents
        }
        let connection = connections[pointer: session.pointee.connection].pointee
        guard connection.address.node == fence.node, connection.epoch <= fence.epoch else {
            return hadIntents
        }
        reportDropped(index, .nodeLost, 1, output)
        if position.version.storesWillContext {
            session.pointee.bytes.will?.cause = .nodeLost(connection.epoch, at: fence.time)
        }
        _ = disconnect(index, .connectionLost, sentThrough: sentThrough(index), position, output)
        return true
    }

    /// Stores the progress of a fence's sweep, or deletes its row if the sweep is complete.
    private func putFence(_ fence: InboxFence, _ output: MachineOutput) {
        key.removeAll()
        key.append(bigEndian: firstBucket)
        key.append(Self.fenceArea)
        key.append(bigEndian: fence.node.rawValue)
        if fence.nextBucket == 65_536 { return delete(output) }
        beginValue()
        value.append(bigEndian: fence.epoch.rawValue)
        let flag = fence.isInService ? InboxFence.inServiceFlag : 0
        value.append(bigEndian: UInt32(fence.nextBucket) | flag)
        if fence.time != .zero { value.append(bigEndian: fence.time.milliseconds) }
        put(output)
    }

    func loadFence(_ fields: inout FieldReader, _ row: inout FieldReader) {
        let node = NodeID(fields.u64())
        let epoch = LivenessEpoch(row.u64())
        let progress = row.u32()
        fences.append(
            InboxFence(
                node: node, epoch: epoch, nextBucket: Int(progress & ~InboxFence.inServiceFlag),
                isInService: progress & InboxFence.inServiceFlag != 0,
                time: WallTime(milliseconds: row.remaining > 0 ? row.u64() : 0)))
    }

    /// Lets the right half of a split continue every unfinished sweep.
    func inheritFences(_ others: [InboxFence], _ output: MachineOutput) {
        fences = others
        for fence in fences { putFence(fence, output) }
    }

    package func rangeChanged(_ descriptor: RangeDescriptor) {
        func bucket(_ key: [UInt8]) -> UInt16 {
            UInt16(key.first ?? 0) << 8 | UInt16(key.dropFirst().first ?? 0)
        }
        firstBucket = bucket(descriptor.bounds.start)
        endBucket = descriptor.bounds.end.map(bucket)
    }
}

/// The node and epoch of a transient member of a shared group, parsed from the member's name
/// (Sources/FORMATS.md, Inbox).
struct InboxMember {
    var node: NodeID
    var epoch: LivenessEpoch

    /// Returns nil for the name of a persistent session.
    init?(_ name: [UInt8]) {
        guard name.first == 0 else { return nil }
        let fields = name.withUnsafeBytes { raw in
            var fields = FieldReader(raw)
            _ = fields.u8()
            let address = fields.address()
            let epoch = fields.u64()
            return fields.isValid ? (address.node, epoch) : nil
        }
        guard let fields else { return nil }
        node = fields.0
        epoch = LivenessEpoch(fields.1)
    }
}
