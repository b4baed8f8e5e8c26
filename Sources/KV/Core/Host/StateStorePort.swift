import Base

/// The interface from a host to its node's state store, which holds the applied state on disk.
///
/// The worker's shell and the simulator's disk implement it. Calls return immediately. Results
/// arrive in a later turn, in any order, through `RangeHost.completeRead` and `completeCheckpoint`.
package protocol StateStorePort: AnyObject {
    /// Reads the stored values of keys, ignoring the in-memory layers. See `MachineRead`.
    func read(_ store: StoreKind, _ keys: [[UInt8]], bytesMax: Int, ticket: UInt64)
    /// Reads a large entry from the log and verifies it; `completeEntryRead` follows.
    func readEntry(at place: LogPlace, into record: LargeRecord, checksum: UInt32, ticket: UInt64)
    /// Sets room aside for a checkpoint, which must follow. Returns false if the disk has none.
    func claimRoom(forCheckpoint bytes: Int) -> Bool
    /// Writes a checkpoint atomically. It waits if another program has taken its room.
    func write(_ checkpoint: Checkpoint)
    /// Frees the layers of a written checkpoint. They are large, so this happens off the loop.
    func release(_ checkpoint: Checkpoint)
    /// Returns the disk space of deleted rows in the background. No row changes.
    func compact(_ request: CompactionRequest)
    /// Replaces a range's rows with a received snapshot; `completeInstall` follows.
    func install(_ range: RangeID, replacing bounds: KeyBounds?)
    /// Reads as many rows for a machine as one turn can load; `completeLoad` follows.
    func load(_ bounds: KeyBounds)
    /// Removes a range; `completeRemoval` follows.
    func remove(_ range: RangeID, _ bounds: KeyBounds)
    /// Computes a range's checksum from the rows that the checkpoints requested so far leave in the
    /// store; `completeChecksum` follows.
    func computeChecksum(_ request: ChecksumRequest, ticket: UInt64)
    /// Restarts the node with an empty state store, because its files are damaged.
    func discardState(damagedIn range: RangeID)
    /// Whether the disk is so full that no optional checkpoint should be written.
    var isDiskFull: Bool { get }
    /// Whether the log has so little room that the ranges must refuse all commands.
    var isDiskExhausted: Bool { get }
    /// Whether the store's writes fail.
    var isFailing: Bool { get }
}

/// The behaviour of a disk whose free space is not measured.
extension StateStorePort {
    package var isDiskExhausted: Bool { false }
    package var isFailing: Bool { false }
    package func claimRoom(forCheckpoint bytes: Int) -> Bool { true }

    /// For a node without `LargeMemory`, whose entries never leave memory.
    package func readEntry(
        at place: LogPlace, into record: LargeRecord, checksum: UInt32, ticket: UInt64
    ) {
        invariantFailed("this log cannot be read")
    }
}

/// The changes to one worker's ranges since their last checkpoint, and the applied position of each
/// range.
///
/// A checkpoint is immutable, so any thread may read it. In the store, a row's key is prefixed with
/// its store's number (u8). A range's own metadata row has the prefix 0.
package final class Checkpoint: @unchecked Sendable {
    /// Changes by store, in the order of the stores' numbers.
    private let layers: [(store: StoreKind, layer: MemoryEngine)]
    /// `AppliedState` of each range that has changed, in key order.
    private let states: [(key: [UInt8], value: [UInt8])]
    /// The log entries that may be dropped once this checkpoint is written.
    package let covered: [CoveredEntries]
    /// Whether the ranges are idle, so that the memory of the layers will not be reused soon.
    let isIdle: Bool

    init(
        layers: [(store: StoreKind, layer: MemoryEngine)],
        states: [(key: [UInt8], value: [UInt8])], covered: [CoveredEntries], isIdle: Bool
    ) {
        self.isIdle = isIdle
        self.layers = layers
        self.states = states
        self.covered = covered
    }

    /// Calls `body` for every row in key order. A nil value deletes the key.
    package func forEachRow(_ body: (_ key: RawSpan, _ value: UnsafeRawBufferPointer?) -> Void) {
        for state in states {
            state.value.withUnsafeBytes { value in state.key.withRawSpan { body($0, value) } }
        }
        var key = ByteWriter(capacity: 256)
        for (store, layer) in layers {
            layer.scanChanges(.all) { rest, value in
                key.removeAll()
                key.append(store.rawValue)
                key.append(rest)
                key.withSpan { body($0, value) }
                return true
            }
        }
    }

    package func write(to writer: any StateWriter) {
        forEachRow { key, value in
            guard let value else { return writer.delete(key) }
            writer.put(key, RawSpan(_unsafeBytes: value))
        }
    }

    /// The memory used by the layers. The rows take no more than that on disk.
    package var byteCount: Int { layers.reduce(0) { $0 + $1.layer.byteCount } }
}

/// A range's metadata row in the state store: its descriptor, and the log position that its rows
/// reflect.
///
/// ```
///  key:    0 u8 | store u8 | range number u64
///  value:  version u8 = 2 | applied items u64 | range's time u64 | log index u64 | log term u64
///          range descriptor | members | lane table | machine's summary bytes32
///          term history (not in version 1)
/// ```
package struct AppliedState {
    package static let formatVersion: UInt8 = 2
    /// First byte of the keys of these rows; stores are numbered from 1.
    package static let area: UInt8 = 0

    package var descriptor: RangeDescriptor
    package var members: GroupMembers
    package var lanes = LaneTable()
    /// Number of the last applied item.
    package var appliedIndex: UInt64 = 0
    package var time = WallTime.zero
    /// Last applied entry.
    package var logIndex: UInt64 = 0
    package var logTerm: UInt64 = 0
    package var history = TermHistory()
    /// See `RangeMachine.summary`.
    package var summary: [UInt8] = []
    /// The highest cluster version in the applied entries.
    package var version = ClusterVersion.legacy

    /// A log starts after an implicit entry that represents the range's initial state. A replica
    /// that joins later with an empty log is therefore sent that state as a snapshot.
    package static let firstIndex: UInt64 = 1

    /// Creates the initial state of a range.
    package init(_ descriptor: RangeDescriptor) {
        (logIndex, logTerm) = (Self.firstIndex, 1)
        history = TermHistory(from: LogPosition(index: logIndex, term: logTerm))
        self.descriptor = descriptor
        members = GroupMembers(voters: descriptor.voters, learners: descriptor.learners)
    }

    init(_ replica: RangeReplica) {
        descriptor = replica.descriptor
        members = replica.members
        lanes = replica.lanes
        appliedIndex = replica.appliedIndex
        time = replica.time
        logIndex = replica.logIndex
        logTerm = replica.logTerm
        history = replica.history
        version = replica.version
        summary = replica.machine.summary
        invariant(summary.count <= RangeLimits.summaryBytesMax, "summary size \(summary.count)")
    }

    /// The bounds of the range's rows in the state store.
    package var storedBounds: KeyBounds { Self.stored(descriptor.bounds, of: descriptor.id.store) }

    static func stored(_ bounds: KeyBounds, of store: StoreKind) -> KeyBounds {
        let number = store.rawValue
        return KeyBounds(
            start: [number] + bounds.start, end: bounds.end.map { [number] + $0 } ?? [number + 1])
    }

    package static func key(_ range: RangeID) -> [UInt8] {
        var writer = ByteWriter(capacity: 10)
        writer.append(area)
        writer.append(rangeID: range)
        return writer.array
    }

    package var row: (key: [UInt8], value: [UInt8]) {
        var writer = ByteWriter(capacity: 256)
        writer.append(Self.formatVersion)
        writer.append(bigEndian: appliedIndex)
        writer.append(bigEndian: time.milliseconds)
        writer.append(bigEndian: logIndex)
        writer.append(bigEndian: logTerm)
        descriptor.encode(into: &writer)
        members.encode(into: &writer)
        lanes.encode(into: &writer)
        writer.append(lengthPrefixed32: summary.span.bytes)
        history.encode(into: &writer)
        writer.append(version.rawValue)
        return (Self.key(descriptor.id), writer.array)
    }

    package init(_ bytes: RawSpan) throws(ByteShortage) {
        var reader = ByteReader(bytes)
        let format = try reader.readUInt8(bytes)
        guard format == 1 || format == Self.formatVersion else { throw ByteShortage() }
        appliedIndex = try reader.readUInt64(bytes)
        time = WallTime(milliseconds: try reader.readUInt64(bytes))
        logIndex = try reader.readUInt64(bytes)
        logTerm = try reader.readUInt64(bytes)
        descriptor = try RangeDescriptor(bytes, reader: &reader)
        members = try GroupMembers(bytes, reader: &reader)
        lanes = try LaneTable(bytes, reader: &reader)
        summary = bytes.array(try reader.takeLengthPrefixed32(bytes))
        history =
            format == 1
            ? TermHistory(from: LogPosition(index: logIndex, term: logTerm))
            : try TermHistory(bytes, reader: &reader)
        if !reader.isAtEnd { version = ClusterVersion(rawValue: try reader.readUInt8(bytes)) }
    }
}
