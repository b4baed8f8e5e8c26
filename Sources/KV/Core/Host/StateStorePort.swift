import Base

/// A host's way to the state store of its node: what has been applied, on disk.
///
/// Two conformers: the worker's shell and the simulator's disk. Calls return at once; answers come
/// in a later turn, by `RangeHost.completeRead` and `completeCheckpoint`, in any order.
package protocol StateStorePort: AnyObject {
    /// Asks for the values of keys as they are below the layers.
    func read(_ store: StoreKind, _ keys: [[UInt8]], ticket: UInt64)
    /// Writes a checkpoint: all of it at once, or nothing.
    func write(_ checkpoint: Checkpoint)
    /// Frees the memory of layers that have been written: much of it, so not on the loop.
    func release(_ checkpoint: Checkpoint)
    /// Puts a snapshot that has come in the place of a range's rows; `completeInstall` follows.
    func install(_ range: RangeID, replacing bounds: KeyBounds?)
    /// Reads rows for a machine, as many as one turn may take; `completeLoad` follows.
    func load(_ bounds: KeyBounds)
    /// Removes a range; `completeRemoval` follows.
    func remove(_ range: RangeID, _ bounds: KeyBounds)
}

/// What one worker's ranges have changed since their last checkpoint, and how far each has come.
///
/// Frozen: whoever holds it may read it, on any thread. In the store a row's key is the store's
/// number (u8) before the key; a range's own row has 0 in its place.
package final class Checkpoint: @unchecked Sendable {
    /// Changes by store, in the order of the stores' numbers.
    private let layers: [(store: StoreKind, layer: MemoryEngine)]
    /// `AppliedState` of each range that has changed, in key order.
    private let states: [(key: [UInt8], value: [UInt8])]
    /// What the log need no longer keep once this is written.
    package let covered: [CoveredEntries]

    init(
        layers: [(store: StoreKind, layer: MemoryEngine)],
        states: [(key: [UInt8], value: [UInt8])], covered: [CoveredEntries]
    ) {
        self.layers = layers
        self.states = states
        self.covered = covered
    }

    /// Hands out every row in key order; no value deletes the key.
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

    /// Memory of the layers.
    package var byteCount: Int { layers.reduce(0) { $0 + $1.layer.byteCount } }
}

/// A range as it lies in the state store: what it is, and which entries its rows contain.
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

    /// The log begins behind an entry that stands for what the range began with: so whoever joins
    /// later, and has nothing, is sent that as a snapshot.
    package static let firstIndex: UInt64 = 1

    /// A range in which nothing has happened yet.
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
        summary = replica.machine.summary
        invariant(summary.count <= RangeLimits.summaryBytesMax, "summary size \(summary.count)")
    }

    /// Where the range's rows lie in the state store.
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
        return (Self.key(descriptor.id), writer.array)
    }

    package init(_ bytes: RawSpan) throws(ByteShortage) {
        var reader = ByteReader(bytes)
        let version = try reader.readUInt8(bytes)
        guard version == 1 || version == Self.formatVersion else { throw ByteShortage() }
        appliedIndex = try reader.readUInt64(bytes)
        time = WallTime(milliseconds: try reader.readUInt64(bytes))
        logIndex = try reader.readUInt64(bytes)
        logTerm = try reader.readUInt64(bytes)
        descriptor = try RangeDescriptor(bytes, reader: &reader)
        members = try GroupMembers(bytes, reader: &reader)
        lanes = try LaneTable(bytes, reader: &reader)
        summary = bytes.array(try reader.takeLengthPrefixed32(bytes))
        history =
            version == 1
            ? TermHistory(from: LogPosition(index: logIndex, term: logTerm))
            : try TermHistory(bytes, reader: &reader)
    }
}
