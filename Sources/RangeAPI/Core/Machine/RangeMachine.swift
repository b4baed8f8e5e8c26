import Base

/// The state machine that a range replicates. Dist, Inbox and Retain implement it.
///
/// Owned by the replica's home worker; every call is made on that loop (or by the simulator). A
/// machine is a pure function of its committed commands: it uses no clock, randomness or socket,
/// and never blocks. It keeps its index in memory and writes durable state to
/// `MachineOutput.writes`. Values that it does not keep in memory are requested with `read` and
/// arrive in `completeRead` in a later turn.
///
/// A machine keeps two kinds of state separate:
/// - Replicated state is changed only by `apply` and `applyDue`, and is equal on all replicas at
///   the same index.
/// - Volatile state is known only to the leader or to this node (owners, credits). It is changed
///   by `query` and `receive`, is lost when leadership changes, and never affects a result of
///   `apply`.
package protocol RangeMachine: AnyObject {
    /// Applies one committed command and writes its result to `output.result`. The result must
    /// depend only on replicated state and the arguments, because a retry is answered from the
    /// lane's ring of results. The command belongs to `position.version` or an earlier version. A
    /// command that cannot be parsed must produce an error result, never a trap.
    func apply(_ command: RawSpan, at position: ApplyPosition, output: MachineOutput)

    /// Performs the work that is due at `position.time` (expiry, wills), in bounded slices. A
    /// machine with work left keeps `nextDue` at or before that time.
    func applyDue(at position: ApplyPosition, output: MachineOutput)

    /// The range time at which `applyDue` should next run. The leader's host proposes it then.
    var nextDue: WallTime { get }

    /// Whether some work may be due at a wall time. The host then keeps the date offset current.
    var mayHoldDates: Bool { get }

    /// Sets the milliseconds from range time to wall time, before each `applyDue`: see
    /// `RangeHost+Dates`. The offset is not stored, so nothing but `applyDue` may depend on it.
    func setDateOffset(_ offset: Int64?)

    /// The offset that was last set.
    var dateOffset: Int64? { get }

    /// Fences a node's epochs up to `epoch`: releases everything that its connections, routes and
    /// group members held here, as if each had been lost. Large amounts are released in slices by
    /// `applyDue`.
    func fence(
        _ node: NodeID, through epoch: LivenessEpoch, at position: ApplyPosition,
        output: MachineOutput)

    /// Starts a new epoch of a node. Only the machine of the `system` range uses this.
    func begin(
        _ node: NodeID, _ epoch: LivenessEpoch, at position: ApplyPosition, output: MachineOutput)

    /// Sets the nodes of the range's Raft group, at the same place in the log on every replica.
    /// Only the machine of the `system` range uses this.
    func membersChanged(_ nodes: [NodeID])

    /// Sends the loops of this node what they have not been sent yet. Only the machine of the
    /// `system` range uses this.
    func notifyLoops(_ output: MachineOutput)

    /// Whether the machine holds the node registry, and that has fenced this epoch of a node.
    func hasFenced(_ node: NodeID, _ epoch: LivenessEpoch) -> Bool

    /// Serves a read-only query by calling `output.respond(ticket)`, in this call or any later
    /// one.
    func query(_ query: RawSpan, ticket: QueryTicket, output: MachineOutput)

    /// Handles a message that is neither a command nor a query: credit or a released owner.
    /// Changes volatile state only.
    func receive(
        _ kind: MessageKind, _ body: RawSpan, from address: WorkerAddress, output: MachineOutput)

    /// Delivers the values requested with `output.read`. A value is nil if its key is absent.
    func completeRead(_ token: UInt64, values: [[UInt8]?], output: MachineOutput)

    /// Delivers the value requested with `output.readRecord`, or nil if its key is absent.
    func completeRecordRead(_ token: UInt64, record: LargeRecord?, output: MachineOutput)

    /// The replica became leader at `position`, or lost leadership if `position` is nil. A new
    /// leader starts with empty volatile state.
    func leadershipChanged(_ position: ApplyPosition?, output: MachineOutput)

    /// A new leader has begun to ask all workers for their connections, or has all responses.
    func ownerResyncChanged(isRunning: Bool, output: MachineOutput)

    /// Sets the range's ID and boundaries. Called when the host adds the machine, and after every
    /// split or merge.
    func rangeChanged(_ descriptor: RangeDescriptor)

    /// Rebuilds the index from one stored key-value pair. Called in key order, before any other
    /// method.
    func load(key: RawSpan, value: RawSpan)

    /// `load` ignores the pairs before this key, so its caller need not read them.
    var nextKeyToLoad: [UInt8] { get }

    /// Replicated state that cannot be derived from the stored pairs. It is stored alongside them
    /// and passed to `load(summary:)` before the pairs are loaded. At most
    /// `RangeLimits.summaryBytesMax`.
    var summary: [UInt8] { get }
    func load(summary: RawSpan)

    /// The state that replica verification compares, at the range time `time`.
    func comparedState(at time: WallTime) -> ComparedState

    /// The nearest key at or after `key` at which this machine can be split: between sessions,
    /// filters or topics, never inside one. Nil if there is none.
    func splitKey(near key: [UInt8]) -> [UInt8]?

    /// Subtracts everything that the machine has counted in the worker's `UsageLedger`. Called when
    /// the replica is removed from its worker or replaced. Nothing is applied afterwards.
    func releaseUsage()

    /// Returns the memory that deleted state has left unused. Takes time in proportion to it.
    func releaseIdleMemory()

    /// The usage that the machine has counted in the `UsageLedger`, to report to nodes without a
    /// replica.
    var holdings: [UsageLedger.Holding] { get }

    /// The amount of replicated state. Takes constant time.
    var size: RangeSize { get }

    /// The part of `size` that belongs to the largest record, which no split can divide.
    var largestRecordBytes: Int { get }

    /// A running total of the bytes that were deleted to make room for new ones, which `size` does
    /// not show.
    var trimmedBytes: UInt64 { get }

    /// Whether this replica's memory has no room for more keys. That differs between replicas, so
    /// the leader writes its value into the log: see `ApplyPosition.isLeaderFull`.
    var isFull: Bool { get }

    /// A valid split key near the middle of this machine's data, or nil if the machine cannot be
    /// split. A large machine estimates it from a bounded sample.
    var middleKey: [UInt8]? { get }

    /// False while the replica is still finishing, outside the log, work that an entry started
    /// (copying after a split). Until then its state is not checkpointed, and no range on its
    /// worker is split again.
    var isWhole: Bool { get }

    /// Moves everything at and after `key` into a new machine. Replicated state is divided exactly.
    /// Volatile state moves with its keys or is rebuilt.
    ///
    /// If this machine is the leader, the new one is too, and `leadershipChanged` is not called for
    /// it. Outstanding reads stay with this machine. If either half responds to a query received
    /// before the split, the response is turned into `stale boundary` and the client retries. Held
    /// responses stay with this machine and its release numbers.
    func splitOff(at key: [UInt8], output: MachineOutput) -> any RangeMachine

    /// Starts the work of `splitOff`, and returns the new machine, which may still be empty.
    ///
    /// `isWhole` is false until `continueSplit` has returned true. In between, neither machine gets
    /// a command, query or message. This machine may get `completeRead`. Before the first slice,
    /// both get `rangeChanged`, and the new one may be told that it is not the leader.
    func beginSplit(at key: [UInt8], output: MachineOutput) -> any RangeMachine

    /// Examines about `steps` more items, and moves those that belong to the new machine. Returns
    /// whether all have been moved. The final state does not depend on the size of the slices.
    func continueSplit(steps: Int, output: MachineOutput) -> Bool
}

/// The amount of state in a range.
package struct RangeSize: Equatable, Sendable {
    /// The approximate size of the index in memory plus the stored messages.
    package var bytes: UInt64
    /// The number of sessions and shared groups, routes, or retained topics.
    package var keys: UInt64

    package init(bytes: UInt64 = 0, keys: UInt64 = 0) {
        self.bytes = bytes
        self.keys = keys
    }
}

extension RangeMachine {
    package var nextKeyToLoad: [UInt8] { [] }

    package func rangeChanged(_ descriptor: RangeDescriptor) {}
    /// Does nothing by default, for machines that store no messages.
    package func completeRecordRead(_ token: UInt64, record: LargeRecord?, output: MachineOutput) {}
    package func membersChanged(_ nodes: [NodeID]) {}
    package func notifyLoops(_ output: MachineOutput) {}
    package func hasFenced(_ node: NodeID, _ epoch: LivenessEpoch) -> Bool { false }
    /// Does nothing by default, for machines that count no usage.
    package func releaseUsage() {}
    package func releaseIdleMemory() {}
    package var holdings: [UsageLedger.Holding] { [] }
    package var isWhole: Bool { true }

    package var isFull: Bool { false }
    /// Zero by default, for machines that are never split by size.
    package var size: RangeSize { RangeSize() }
    package var largestRecordBytes: Int { 0 }
    package var trimmedBytes: UInt64 { 0 }
    package func ownerResyncChanged(isRunning: Bool, output: MachineOutput) {}
    /// Splits in one step by default, for machines that are always small.
    package func beginSplit(at key: [UInt8], output: MachineOutput) -> any RangeMachine {
        splitOff(at: key, output: output)
    }
    package func continueSplit(steps: Int, output: MachineOutput) -> Bool { true }
    package var mayHoldDates: Bool { false }
    package func setDateOffset(_ offset: Int64?) {}
    package var dateOffset: Int64? { nil }
    package var summary: [UInt8] { [] }
    package func load(summary: RawSpan) {}
    /// The summary and all rows by default.
    package func comparedState(at time: WallTime) -> ComparedState {
        ComparedState(summary: summary)
    }
    package func begin(
        _ node: NodeID, _ epoch: LivenessEpoch, at position: ApplyPosition, output: MachineOutput
    ) {}
    /// Does nothing by default, for machines that keep no per-node state.
    package func fence(
        _ node: NodeID, through epoch: LivenessEpoch, at position: ApplyPosition,
        output: MachineOutput
    ) {}
}

/// The position of a command in its range's log.
@usableFromInline
package struct ApplyPosition: Sendable {
    /// A recovery's first term exceeds the highest known term by this much. Failed elections never
    /// come near it, and the lost nodes cannot have reached it.
    package static var termLeap: UInt64 { 1 << 16 }

    /// The item's number, counted over all entries of the range. Increases by one with every item.
    @usableFromInline package var index: UInt64
    /// The command's position in its batch, from 0. Together with `index` it identifies the
    /// command.
    @usableFromInline package var ordinal: UInt32
    /// The range time: the largest leader timestamp in the log so far. Never decreases.
    @usableFromInline package var time: WallTime
    /// The range's cluster version. A machine must behave as every release does in this version,
    /// and treat a command of a later one as malformed.
    @usableFromInline package var version: ClusterVersion
    /// The term of the leader that proposed the command. Owner epochs start above `term << 32`.
    @usableFromInline package var term: UInt64
    /// Whether this replica is the leader. Only the leader may send messages.
    @usableFromInline package var isLeader: Bool
    /// The leader's `RangeMachine.isFull`. Nil before `ClusterVersion.isolation`.
    @usableFromInline package var isLeaderFull: Bool?
    /// Whether this is the position of a fence during which the cluster kept serving.
    @usableFromInline package var fencesInService: Bool
    /// Whether this is the position of a fence whose epochs the range has fenced before.
    @usableFromInline package var repeatsFence: Bool
    /// The epoch of the node that proposed the command.
    @usableFromInline package var epoch: LivenessEpoch

    /// Increases with each recovery of the range. A recovery may have rolled back the log.
    package var recoveries: UInt64 { term / Self.termLeap }

    /// The position of a `begin` or `fence`. In `system`, such an item can end with the time at
    /// which the epoch that it ends was last heard. That then replaces `time`. In other ranges, a
    /// fence that follows no outage ends with one further byte.
    package func ofEpochChange(_ item: RawSpan, _ reader: inout ByteReader) -> ApplyPosition {
        var position = self
        position.fencesInService = reader.remaining == 1
        guard let lastHeardAt = try? reader.readUInt64(item) else { return position }
        position.time = WallTime(milliseconds: lastHeardAt)
        return position
    }

    /// Sets every field itself, because another module could not inline their default values.
    @inlinable
    package init(
        index: UInt64, time: WallTime, version: ClusterVersion, term: UInt64, isLeader: Bool
    ) {
        self.version = version
        self.index = index
        self.time = time
        self.term = term
        self.isLeader = isLeader
        ordinal = 0
        isLeaderFull = nil
        fencesInService = false
        repeatsFence = false
        epoch = LivenessEpoch(1)
    }

    /// A position in the newest cluster version.
    package init(index: UInt64, time: WallTime, term: UInt64, isLeader: Bool) {
        let version = VersionRange.supported.newest
        self.init(index: index, time: time, version: version, term: term, isLeader: isLeader)
    }
}

/// Identifies a pending query, so that the machine can respond in a later call.
@usableFromInline
package struct QueryTicket: Hashable, Sendable {
    @usableFromInline package var rawValue: UInt64
    @inlinable package init(_ rawValue: UInt64) { self.rawValue = rawValue }
}

/// The effects that a machine requests during one call. The range host executes them afterwards.
///
/// One object per host, reused; the host empties it after each call.
@usableFromInline
package final class MachineOutput {
    /// The result of `apply`, for the proposer and the lane's ring. At most
    /// `RangeLimits.resultBytesMax`.
    @usableFromInline package var result = ByteWriter(capacity: 256)
    /// The puts and deletes of this call. They are persisted together with the applied index.
    @usableFromInline package var writes = WriteBatch()
    /// Outgoing messages. The host drops them on a replica that is not the leader, except for the
    /// kinds that every replica sends to the workers of its own node (`MessageKind.isLocal`).
    package let sendBuffer: SendBuffer
    /// The query responses produced in this call: each ticket with its range in `responseBytes`.
    @usableFromInline
    package internal(set) var responses: [(ticket: QueryTicket, bytes: ByteRange)] = []
    @usableFromInline
    package internal(set) var responseBytes = ByteWriter(capacity: 1024)
    /// The reads requested in this call.
    @usableFromInline
    package internal(set) var reads: [MachineRead] = []
    /// The entries that searches may still visit in this turn, over all ranges of the host. A
    /// machine subtracts its visits, and responds with short pages once none are left.
    package var searchVisitsLeft = Int.max
    /// What `requestRoom` returns for a large response to the current query. The host sets it.
    package var responseRoom = ResponseRoom.available
    /// The size of the large response for which the current query has requested room, or 0.
    package var requestedBytes = 0
    /// Whether commands of a dead node may still be applied after the current query. The host sets
    /// it.
    package var awaitsFence = false

    /// The log entry that is being applied, if it is large. No client may keep a part of it.
    package var entry: LargeRecord? { writes.entry }

    /// A record that goes with the response to a query; see `SendBuffer.attach`.
    package var attachment: (ticket: QueryTicket, record: LargeRecord)?

    package init(sendBuffer: SendBuffer) { self.sendBuffer = sendBuffer }

    /// Responds to a query. `write` appends the body.
    package func respond(_ ticket: QueryTicket, _ write: (inout ByteWriter) -> Void) {
        let start = responseBytes.count
        write(&responseBytes)
        responses.append((ticket, ByteRange(offset: start, count: responseBytes.count - start)))
    }

    /// A machine calls this in `query`, before it reads or copies about `bytes` for the response.
    package func requestRoom(forResponse bytes: Int) -> ResponseRoom {
        guard bytes > ResponseRoom.smallBytesMax else { return .available }
        requestedBytes = bytes
        return responseRoom
    }

    /// Requests stored values. They arrive in `completeRead` with the same token.
    package func read(_ token: UInt64, keys: [[UInt8]], bytesMax: Int = .max) {
        reads.append(MachineRead(token: token, keys: keys, bytesMax: bytesMax))
    }

    /// Requests a large value of at most `size` bytes. It is read once `pool` has room, and
    /// arrives in `completeRecordRead` with the same token. A value for a `receiver` also waits
    /// until that node has fetched the earlier ones.
    package func readRecord(
        _ token: UInt64, key: [UInt8], size: Int, in pool: LargeMemory.Pool = .deliveries,
        for receiver: NodeID? = nil
    ) {
        reads.append(
            MachineRead(
                token: token, keys: [key], bytesMax: .max, recordBytes: size, recordPool: pool,
                receiver: receiver))
    }

    /// Requests values that this call deletes. Any of them may arrive as nil, if a checkpoint has
    /// come between.
    package func readDeleted(_ token: UInt64, keys: [[UInt8]]) {
        reads.append(MachineRead(token: token, keys: keys, bytesMax: .max, deletedValues: []))
    }

    /// Empties everything but the outbox, keeping memory.
    @inlinable
    package func removeAll() {
        result.removeAll()
        writes.removeAll()
        responses.removeAll(keepingCapacity: true)
        if responseBytes.count > RangeLimits.keptBytesMax {
            responseBytes = ByteWriter()
        } else {
            responseBytes.removeAll()
        }
        reads.removeAll(keepingCapacity: true)
    }
}
