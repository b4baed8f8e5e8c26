import Base

/// Everything that travels between places (workers of this and of other nodes), by kind.
///
/// The number is part of the wire format (Docs/FORMATS.md); numbers are never reused. 42 is taken.
/// 60 is taken: in frames of that kind the links of two loops of a node speak to each other, and
/// take them out before anyone else reads the mail.
package enum MessageKind: UInt8, Sendable, CaseIterable {
    /// Worker to range leader: a batch of commands in a lane.
    case proposal = 1
    /// Range host to worker: results of a batch, or why not.
    case proposalResponse = 2
    /// Worker to a replica: a question.
    case query = 3
    case queryResponse = 4
    /// Range host to every worker of its node: the range map has changed.
    case rangeMap = 5
    /// Replica that matches topics to the range leader: asks for its lease to go on.
    case leaseRequest = 6
    /// Range leader to that replica: the lease is granted.
    case leaseGrant = 7
    /// Home of a replica to the place that orders its log, and back: see `ConsensusMessages`.
    case entryProposal = 8
    case entryCommitted = 9
    case entryRefused = 10
    case leadership = 11
    case entriesCovered = 12
    case replicaOpened = 13
    /// One node's consensus to another's: a message of a range's group.
    case raft = 14
    /// One node's consensus to another's: it lives.
    case nodeAlive = 15

    /// Dist replica to every worker of its own node: a route was added or removed.
    case routePatch = 16
    /// Worker to the dist replica: patches up to a number are in force here.
    case routePatchApplied = 17
    /// Home of a replica to the place that orders its log, and back: may questions be answered?
    case readRequest = 18
    case readPermit = 19
    /// One node's consensus to another's: a piece of a range's snapshot, and what becomes of it.
    case snapshotPart = 20
    case snapshotStatus = 21
    /// One node's consensus to another's: is a replica still a member? And: it is no more.
    case replicaQuery = 22
    case replicaGone = 23
    /// Home of a leader to the place that orders its log: who is to replicate the range.
    case reconfigureRequest = 24
    /// Between the place that orders a range's log and the range's home: see `SnapshotMessages`.
    case checkpointRequest = 25
    case snapshotReady = 26
    case snapshotUnused = 27
    case replicaRemoved = 28
    case replicaStopped = 29
    case replicaForgotten = 30
    /// The place that orders the log of `system`, to the home of its leader: nobody hears a node.
    /// Home of a new leader to the place that orders its log: a living node does not answer.
    case nodeSilent = 31

    /// Inbox leader to an owner: entries of a stored session's queue.
    case inboxPush = 32
    /// Owner to inbox leader: credit granted, and the cursor.
    case inboxCredit = 33
    /// Inbox leader to a worker of its node: a message of an outbox (QoS 2, will) to fan out.
    case outboxReady = 34
    /// Inbox leader to an owner: another connection takes the client id; close.
    case ownerEvict = 35
    /// Owner to inbox leader: the client id is free (evicted, or the connection ended).
    case ownerReleased = 36
    /// Inbox leader to a member: a message of a group's inbox, leased to it.
    case groupPush = 37
    /// Worker to inbox leader: QoS 0 for stored sessions, unlogged; the body of an insert command.
    case inboxUnlogged = 38
    /// Inbox leader to a worker of its node: route changes to carry out in dist.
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
    /// Home of a dist replica to every worker of its own node: until when its patches hold.
    case routeLease = 46
    /// Replica of the `system` range to every loop of its own node, and from node to node: who
    /// belongs to the cluster and lives.
    case nodeRegistry = 47

    /// Worker to worker: messages with the receivers' tokens.
    case delivery = 48
    /// Worker to worker: deliveries up to a number are in their sessions' queues.
    case deliveryDone = 49
    /// Worker to worker: a delivery to a group's member that has gone or has no room.
    case deliveryReturned = 50
    /// Worker to worker: a delivery takes longer and is acknowledged by a number.
    case deliveryDeferred = 51
    /// Worker to worker: the deferred delivery of that number is in its sessions' queues.
    case deliveryFinished = 52

    /// Worker to worker of another node: a request of the query door for it.
    case adminRequest = 53
    /// Worker to the worker that passed a request on: the answer.
    case adminResponse = 54

    /// Inbox leader to a worker: a new entry that the queues of several of its sessions share.
    case inboxPushShared = 55
    /// Inbox leader to its home worker: a command to propose.
    case inboxCommand = 56
    /// Worker of a shared group's member to a publisher's worker: the member is busy, or has room.
    case memberRoom = 57
    /// Inbox leader to the publisher's worker: how the fan-out of an entry ended.
    case outboxOutcome = 58

    /// Range leader to the first worker of other nodes: see `RangeReport`.
    case rangeReport = 64
    /// That worker to every worker of its node: what the reports say of the range map.
    case remoteRanges = 65

    /// In mail between loops of a node: what came by a link for another loop. See `LinkEndpoint`.
    case linked = 60

    /// A node that has not founded its cluster yet asks, and hears, how far others are.
    case bootstrap = 61

    /// A node has greeted and said where it listens: to every loop of the node that it greeted.
    case nodeMoved = 62

    /// One node's cluster loop to another's: where its gossip is.
    case gossipAddress = 63

    /// Recovery of ranges that have lost their majority: see `RecoveryMessage`.
    case recovery = 69

    /// Only a replica that leads heeds it; another one passes it on.
    package var isForLeader: Bool {
        self == .inboxCredit || self == .groupCredit || self == .ownerReleased
            || self == .inboxUnlogged
    }

    /// Never repeated, and in the order of its author: rather lost than behind a newer one.
    var isOrderedOnce: Bool { self == .inboxUnlogged }

    /// Sent by every replica, leading or not, to workers of its own node.
    package var isLocal: Bool {
        self == .routePatch || self == .rangeMap || self == .entriesCovered
            || self == .replicaOpened || self == .snapshotUnused || self == .replicaStopped
            || self == .routeLease || self == .nodeRegistry
    }
}

/// Messages of one turn, grouped by the place they go to: Core code's only way to be heard.
///
/// ```
///  frame:  length u32 (of what follows) | kind u8 | body
///  block:  frame frame frame ...          one block per place and turn
/// ```
/// The shell takes the blocks at the end of a turn: to another worker as one block of mail, to
/// another node as one write on its link, to itself for the next turn. The order of frames to one
/// place is the order of sending. Bounded by what a turn may produce.
///
/// A closure that writes a message, a command or an answer only appends: it calls nothing that
/// sends, proposes or answers. Debug builds check that.
package final class SendBuffer {
    /// One destination's block. A class, so that the writer inside never moves.
    package final class Block {
        package let address: WorkerAddress
        package var bytes = ByteWriter(capacity: 512)
        init(address: WorkerAddress) { self.address = address }

        /// Hands out whole frames from the front, `most` bytes of them or one longer frame, and
        /// keeps the rest. True if there is none.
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

        /// Its bytes have been taken, or are for nobody.
        package func empty() {
            if bytes.count > RangeLimits.keptBytesMax {
                bytes = ByteWriter(capacity: 512)
            } else {
                bytes.removeAll()
            }
        }
    }

    /// Index in `blocks` of each place: few, so a linear look-up behind a one-entry cache.
    package private(set) var blocks: [Block] = []
    private var last: Block?
    /// Something may have been written since `settled`.
    private var isTouched = false
    /// While a replica applies that does not lead: only local messages (`MessageKind.isLocal`) are
    /// taken.
    var isMuted = false

    package init() {}

    /// The block for a place; its memory is kept from turn to turn, unless it is large.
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

    /// Whether any block may hold something; a turn that sent nothing looks no further.
    package var mayHaveMail: Bool { isTouched }

    /// All blocks have been taken and are empty.
    package func settled() { isTouched = false }

    /// Sends a message whose body is written by `write`.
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

    /// Walks the frames of a block. Returns false if the block is damaged; frames before the
    /// damage have been handed out.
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
