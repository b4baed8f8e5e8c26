import Base
import KV

/// A node whose lives up to an epoch are over, until everything of theirs here has been let go.
struct InboxFence {
    var node: NodeID
    var epoch: LivenessEpoch
    /// Buckets below it are done with.
    var nextBucket: Int
}

/// Connections and members that were lost with their node: each session goes on as if its
/// connection had broken, so wills are published and expiry begins.
///
/// In slices of whole buckets, on all replicas alike; how far it has come is in the store:
/// ```
///  fence:  first bucket of the range u16 | 3 | node u64
///  value:  version u8 | epoch u64 | next bucket u32
/// ```
/// The node's lanes are fenced by the same entry, so nothing of theirs comes later.
extension InboxMachine {
    static let fenceArea: UInt8 = 3

    package func fence(
        _ node: NodeID, through epoch: LivenessEpoch, at position: ApplyPosition,
        output: MachineOutput
    ) {
        advance(to: position)
        // This node's own owners are of its present life: they tell of their end themselves.
        if leaderTerm != nil, node != options.home.node { releaseOwners(of: node, output) }
        let fence = InboxFence(node: node, epoch: epoch, nextBucket: 0)
        if let known = fences.firstIndex(where: { $0.node == node }) {
            guard fences[known].epoch < epoch else { return }
            fences[known] = fence
        } else {
            fences.append(fence)
            fences.sort { $0.node < $1.node }
        }
        // It may wait behind another for long.
        putFence(fence, output)
        sweepFences(position, output)
    }

    /// Whether a connection was lost with its node.
    func isFenced(_ connection: SessionConnection) -> Bool {
        fences.contains {
            $0.node == connection.address.node && connection.epoch <= $0.epoch
        }
    }

    /// Lets go of what the fenced lives held, one slice.
    func sweepFences(_ position: ApplyPosition, _ output: MachineOutput) {
        var done = 0
        var seen = 0
        // Alike on all replicas: a bucket has the same records everywhere.
        func isLong() -> Bool {
            done >= InboxLimits.fencedSessionsPerApply || seen >= InboxLimits.fencedRecordsPerApply
        }
        while let fence = fences.first, !isLong() {
            var bucket = fence.nextBucket
            while bucket < 65_536, !isLong() {
                // Records go while they are let go.
                var indices: [Int32] = []
                sessions.forEach(inBucket: bucket) { indices.append($0) }
                for index in indices where letGo(index, fence, position, output) { done += 1 }
                seen += indices.count
                bucket += 1
            }
            fences[0].nextBucket = bucket
            putFence(fences[0], output)
            if bucket == 65_536 { fences.removeFirst() }
        }
    }

    /// One record; true if there was something to do.
    private func letGo(
        _ index: Int32, _ fence: InboxFence, _ position: ApplyPosition, _ output: MachineOutput
    ) -> Bool {
        let session = sessions[index]
        let hadIntents = takeOverIntents(index, of: fence.node, through: fence.epoch, output)
        if session.pointee.kind == .group {
            // This node's own connections are of its present life, as its owners are.
            if fence.node != options.home.node {
                session.pointee.leases?.removeStored(lostWith: fence)
            }
            let lost = (session.pointee.extras?.members ?? []).filter {
                InboxMember($0).map { $0.node == fence.node && $0.epoch <= fence.epoch } ?? false
            }
            var isThere = true
            for member in lost { isThere = removeMember(index, member, output) > 0 }
            // With the last member the record may have gone.
            if isThere { dispatchGroup(index, output) }
            return !lost.isEmpty
        }
        guard session.pointee.connection >= 0 else {
            return renewPostponedWill(index, output) || hadIntents
        }
        let connection = connections[pointer: session.pointee.connection].pointee
        guard connection.address.node == fence.node, connection.epoch <= fence.epoch else {
            return hadIntents
        }
        // Nobody knows any more what was sent: all of it may have been.
        _ = disconnect(
            index, .connectionLost, sentThrough: session.pointee.nextSequence - 1, position, output)
        return true
    }

    /// Stores how far a fence has come; one that is done with leaves no row.
    private func putFence(_ fence: InboxFence, _ output: MachineOutput) {
        key.removeAll()
        key.append(bigEndian: firstBucket)
        key.append(Self.fenceArea)
        key.append(bigEndian: fence.node.rawValue)
        if fence.nextBucket == 65_536 { return delete(output) }
        beginValue()
        value.append(bigEndian: fence.epoch.rawValue)
        value.append(bigEndian: UInt32(fence.nextBucket))
        put(output)
    }

    func loadFence(_ fields: inout FieldReader, _ row: inout FieldReader) {
        let node = NodeID(fields.u64())
        fences.append(
            InboxFence(
                node: node, epoch: LivenessEpoch(row.u64()), nextBucket: Int(row.u32())))
    }

    /// The right half of a cut range goes on with every fence that is not done with.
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

/// A transient member of a shared group, as its name tells (Docs/FORMATS.md, Inbox).
struct InboxMember {
    var node: NodeID
    var epoch: LivenessEpoch

    /// Nil for the name of a stored session.
    init?(_ name: [UInt8]) {
        guard name.first == 0 else { return nil }
        let fields = name.withUnsafeBytes { raw in
            var fields = FieldReader(raw)
            _ = fields.u8()
            let address = fields.address()
            let epoch = fields.u64()
            return fields.isFine ? (address.node, epoch) : nil
        }
        guard let fields else { return nil }
        node = fields.0
        epoch = LivenessEpoch(fields.1)
    }
}
