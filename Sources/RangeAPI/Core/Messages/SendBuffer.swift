import Base

/// The kinds of message exchanged between workers, on this node or on different nodes.
///
/// The raw value is part of the wire format (Sources/FORMATS.md) and is never reused. 42 is
/// reserved. Kind 60 is used by the link endpoints of a node's loops to talk to each other; they
/// remove those frames before anything else reads the mail.
@usableFromInline
package enum MessageKind: UInt8, Sendable, CaseIterable {
    /// Worker to range leader: a batch of commands in a lane.
    case proposal = 1
    /// The same within a node, for a large batch: its ticket u32 in the `BufferExchange`.
    case largeProposal = 151
    /// The same for a batch with a `LargeRecord`: see `RangeHost+LargeBatches`.
    case batchOffer = 152
    /// Between the loop that has offered a large record and its receiver: see `LargeIntake`.
    case largeWanted = 154
    case largePart = 155
    /// Range host to worker: the results of a batch, or the reason it was rejected.
    case proposalResponse = 2
    /// Worker to a replica: a read-only query.
    case query = 3
    case queryResponse = 4
    /// Range host to every worker of its node: the range map has changed.
    case rangeMap = 5
    /// Replica that matches topics to the range leader: a request to renew its read lease.
    case leaseRequest = 6
    /// Range leader to that replica: the lease is granted.
    case leaseGrant = 7
    /// Between a replica's home worker and the cluster loop: see `ConsensusMessages`.
    case entryProposal = 8
    case markedProposal = 150
    case entryCommitted = 9
    case entryRefused = 10
    case leadership = 11
    case entriesCovered = 12
    case replicaOpened = 13
    /// Cluster loop to cluster loop: a Raft message of one range's group.
    case raft = 14
    /// Cluster loop to cluster loop: a node heartbeat.
    case nodeAlive = 15
    /// Cluster loop to every worker of its node: see `ClusterView`.
    case clusterView = 75
    /// Cluster loop to cluster loop: see `ConsensusMachine+Detours`.
    case relayed = 76

    /// Dist replica to every worker of its own node, without a body: many patches are unread.
    case routePatch = 16
    /// No longer sent.
    case routePatchApplied = 17
    /// Between a replica's home worker and the cluster loop: a Raft read-index request and its
    /// response.
    case readRequest = 18
    case readPermit = 19
    /// Cluster loop to cluster loop: one part of a range's snapshot, and the receiver's status
    /// reply.
    case snapshotPart = 20
    case snapshotStatus = 21
    /// Cluster loop to cluster loop: a query whether a replica is still a member, and the notice
    /// that it has been removed.
    case replicaQuery = 22
    case replicaGone = 23
    /// Leader's home worker to the cluster loop: the desired replica set of the range.
    case reconfigureRequest = 24
    /// Between the cluster loop and a range's home worker: see `SnapshotMessages`.
    case checkpointRequest = 25
    case snapshotReady = 26
    case snapshotUnused = 27
    case replicaRemoved = 28
    case replicaStopped = 29
    case replicaForgotten = 30
    /// Cluster loop to the home worker of the `system` leader: a node has stopped sending
    /// heartbeats. New leader's home worker to the cluster loop: a live node does not respond.
    case nodeSilent = 31

    /// Inbox leader to an owner: entries from a persistent session's queue.
    case inboxPush = 32
    /// Owner to inbox leader: credit granted, and the cursor.
    case inboxCredit = 33
    /// Inbox leader to a worker of its node: a message of an outbox (QoS 2, will) to fan out.
    case outboxReady = 34
    /// Inbox leader to an owner: another connection is taking over the client ID, so close this
    /// one.
    case ownerEvict = 35
    /// Owner to inbox leader: the client id is free (evicted, or the connection ended).
    case ownerReleased = 36
    /// Inbox leader to a member: a message of a group's inbox, leased to it.
    case groupPush = 37
    /// Worker to inbox leader: QoS 0 messages for persistent sessions, which bypass the log. The
    /// body is that of an insert command.
    case inboxUnlogged = 38
    /// Range host to that worker: see `MessageStream`.
    case streamResponse = 82
    /// Inbox leader to a worker of its node: route changes to apply in dist.
    case intentReady = 39
    /// Inbox leader to a worker of its node: queued messages were dropped, by session and reason.
    case inboxDropped = 40
    /// Owner to a new inbox leader: this connection owns its client id.
    case ownerAnnounce = 41
    /// Member to a group inbox's leader: how many messages it may hold.
    case groupCredit = 43

    /// New inbox leader to a node: announce the connections that own a client id of this range.
    case ownerResyncRequest = 44
    /// Worker to new inbox leader: all of its connections are announced.
    case ownerResyncDone = 45
    /// Home worker of a dist replica to every worker of its node: the time until which its patches
    /// are valid.
    case routeLease = 46
    /// Replica of the `system` range to every loop of its node, and from node to node: the node
    /// registry (membership and liveness).
    case nodeRegistry = 47

    /// Worker to worker: messages with the receivers' tokens.
    case delivery = 48
    /// Worker to worker: deliveries up to a number are in their sessions' queues.
    case deliveryDone = 49
    /// Worker to worker: returns a delivery because the shared group's member has gone or is full.
    case deliveryReturned = 50
    /// Worker to worker: a delivery is deferred and will be acknowledged later by its number.
    case deliveryDeferred = 51
    /// Worker to worker: the deferred delivery of that number is in its sessions' queues.
    case deliveryFinished = 52

    /// Worker to a worker of another node: a forwarded admin request.
    case adminRequest = 53
    /// Worker to the worker that forwarded an admin request: the response.
    case adminResponse = 54

    /// Inbox leader to a worker: a new entry that the queues of several of its sessions share.
    case inboxPushShared = 55
    /// Inbox leader to its home worker: a command to propose.
    case inboxCommand = 56
    /// Worker of a shared group's member to a publisher's worker: the member is busy, or has room.
    case memberRoom = 57
    /// Inbox leader to the publisher's worker: the outcome of an outbox entry's fan-out.
    case outboxOutcome = 58
    /// Worker to worker: see `IsolationMessage`.
    case isolation = 59

    /// Range leader to the first worker of other nodes: see `RangeReport`.
    case rangeReport = 64
    /// The first worker to every worker of its node: range map updates taken from those reports.
    case remoteRanges = 65

    /// Between a worker that caches another node's routes and the leader of a dist range: see
    /// `RangeHost+CacheLeases`.
    case cacheLeaseRequest = 120
    case cacheLeaseGrant = 121
    case cacheInvalidation = 122

    /// To the first worker of a node, and from it to its loops: see `LoadUpdate`.
    case loadUpdate = 105
    case loadRelay = 106
    /// Range host to its own worker: a decision of the balancer, to report as an event.
    case balancerDecision = 107

    /// Mail between loops of one node: data that arrived on a link for another loop. See
    /// `LinkEndpoint`.
    case linked = 60

    /// A node that has not bootstrapped its cluster yet exchanges bootstrap status with the others.
    case bootstrap = 61

    /// To every loop of this node: a peer has announced its listen address in a handshake.
    case nodeMoved = 62

    /// Cluster loop to cluster loop: the sender's gossip address.
    case gossipAddress = 63

    /// Between the first workers of two nodes: see `TLSTicketSecrets`.
    case ticketSecrets = 139

    /// Recovery of ranges that have lost their majority: see `RecoveryMessage`.
    case recovery = 69

    /// Between the replicas of a range, and to the cluster loop: see `VerificationMessage`.
    case verification = 90

    /// Between the loops of one node: see `HomeMoveMessage`.
    case homeMove = 125

    /// Worker to worker: `RebalanceMessage` and `FlapReport`.
    case rebalance = 160
    case flapping = 161

    /// Between cluster loops: a `HealthReport`.
    case nodeHealth = 162

    /// Worker to worker: a `GatheringNotice`.
    case gathering = 163

    /// Worker to worker: a `RetainedOrderMessage`.
    case retainedOrder = 170
    /// Worker to worker: a `WillSearch`.
    case willSearch = 171
    /// Worker to worker: a `DirectFrame`, its `DirectResponse`, and an `InvitationMessage`.
    case direct = 172
    case directResponse = 173
    case invitation = 174
    /// Worker to worker: an `Attachment`, which belongs to the next frame.
    case attachment = 180

    /// Whether only the leader handles this kind. Any other replica forwards it.
    @inlinable
    package var isForLeader: Bool {
        self == .inboxCredit || self == .groupCredit || self == .ownerReleased
            || self == .inboxUnlogged
    }

    /// Whether this kind is delivered at most once and in the sender's order. Such a message is
    /// dropped rather than delivered after a newer one.
    @inlinable
    package var isOrderedOnce: Bool { self == .inboxUnlogged }

    /// Whether every replica, leader or not, sends this kind to the workers of its own node.
    @inlinable
    package var isLocal: Bool {
        self == .routePatch || self == .rangeMap || self == .entriesCovered
            || self == .replicaOpened || self == .snapshotUnused || self == .replicaStopped
            || self == .routeLease || self == .nodeRegistry || self == .inboxDropped
    }
}

/// Buffers the outgoing messages of one turn, grouped by destination. Core code has no other way to
/// send.
///
/// ```
///   frame:  length u32 (of what follows) | kind u8 | body
///   block:  frame frame frame ...          one block per destination and turn
/// ```
/// The shell takes the blocks at the end of a turn. A block for another worker becomes one block of
/// mail, a block for another node becomes one write on the link, and a block for the same worker is
/// delivered in the next turn. Frames to one destination keep their sending order. The size is
/// bounded by what one turn can produce.
///
/// A closure that writes a message, a command or a response must only append. It must not call
/// anything that sends, proposes or responds. Debug builds check this.
@usableFromInline
package final class SendBuffer {
    /// One destination's block. A class, so that the writer inside never moves.
    @usableFromInline
    package final class Block {
        package let address: WorkerAddress
        @usableFromInline
        package var bytes = ByteWriter(capacity: 512)
        /// The bytes of messages that may be added before their sender next checks whether the
        /// destination keeps up.
        package var uncheckedBytesLeft = 0
        /// Whether deliveries were added since the destination was last asked to confirm them.
        package var hasDeliveries = false
        init(address: WorkerAddress) { self.address = address }

        /// Passes whole frames from the front to `body` and removes them: at most `most` bytes, or
        /// a single frame that is longer. Returns true if the block is empty afterwards.
        package func takeFront(_ most: Int, _ body: (UnsafeRawBufferPointer) -> Void) -> Bool {
            let all = bytes.bytes
            var end = 0
            while end < all.count {
                let length = all.loadUnaligned(fromByteOffset: end, as: UInt32.self)
                let next = end + 4 + Int(UInt32(bigEndian: length))
                if end > 0, next > most { break }
                end = next
            }
            body(UnsafeRawBufferPointer(rebasing: all[..<end]))
            bytes.removeFirst(end)
            return bytes.isEmpty
        }

        /// Clears the block after its bytes have been sent or discarded.
        @inlinable
        package func empty() {
            if bytes.count > RangeLimits.keptBytesMax {
                bytes = ByteWriter(capacity: 512)
            } else {
                bytes.removeAll()
            }
        }
    }

    /// One block per destination. There are few, so lookup is a linear search with a one-entry
    /// cache.
    package private(set) var blocks: [Block] = []
    private var last: Block?
    /// Whether anything may have been written since the last call of `settled`.
    private var isTouched = false
    /// Set while a replica that is not the leader applies entries. Only local messages
    /// (`MessageKind.isLocal`) are accepted then.
    @usableFromInline
    package var isMuted = false

    /// Determines which fields and commands an encoder may use.
    package var versions = VersionState()
    /// Shared by the loops of a node. If it is nil, all entries are copied into the mail.
    package var buffers: BufferExchange?
    /// Shared by the loops of a node. If it is nil, large records are treated like small ones.
    package var large: LargeMemory? {
        didSet { largeBytesMin = large?.bytesMin ?? .max }
    }
    /// `LargeMemory.bytesMin`, which the path of small messages reads without reference counting.
    package private(set) var largeBytesMin = Int.max
    package var offers = RecordOffers()

    package init() {}

    /// Returns the block for a destination. Its memory is reused across turns unless it has grown
    /// large.
    @usableFromInline
    package func block(to address: WorkerAddress) -> Block {
        isTouched = true
        if let last, last.address == address { return last }
        for block in blocks where block.address == address {
            last = block
            return block
        }
        let block = Block(address: address)
        blocks.append(block)
        last = block
        return block
    }

    /// Whether any block may be non-empty. Lets a turn that sent nothing skip the blocks.
    package var mayHaveMail: Bool { isTouched }

    /// Records that all blocks have been taken and are empty.
    package func settled() { isTouched = false }

    /// Sends a message whose body is written by `write`.
    @inlinable
    package func send(
        _ kind: MessageKind, to address: WorkerAddress, _ write: (inout ByteWriter) -> Void
    ) {
        if isMuted, !kind.isLocal { return }
        let block = block(to: address)
        let start = block.bytes.count
        block.bytes.append(bigEndian: UInt32(0))
        block.bytes.append(kind.rawValue)
        write(&block.bytes)
        block.bytes.patch(bigEndian: UInt32(block.bytes.count - start - 4), at: start)
    }

    /// Calls `body` for each frame of a block. Returns false if the block is malformed; `body` has
    /// then been called for the frames before the fault.
    @inlinable
    package static func forEachFrame(
        in bytes: UnsafeRawBufferPointer, _ body: (MessageKind, RawSpan) -> Void
    ) -> Bool {
        let span = RawSpan(_unsafeBytes: bytes)
        var reader = ByteReader(span)
        do throws(ByteShortage) {
            while !reader.isAtEnd {
                let frame = try reader.takeLengthPrefixed32(span)
                guard frame.count >= 1,
                    let kind = MessageKind(
                        rawValue: span.unsafeLoad(
                            fromByteOffset: Int(frame.offset), as: UInt8.self))
                else { return false }
                body(kind, span.extracting(Int(frame.offset) + 1..<frame.end))
            }
            return true
        } catch {
            return false
        }
    }
}
