import Base

/// Identifies a lane within a range: the stream of commands from one worker in one node epoch.
package struct LaneID: Hashable, Comparable, Sendable {
    package var node: NodeID
    package var epoch: LivenessEpoch
    package var worker: WorkerIndex

    package init(node: NodeID, epoch: LivenessEpoch, worker: WorkerIndex) {
        self.node = node
        self.epoch = epoch
        self.worker = worker
    }

    package static func < (left: LaneID, right: LaneID) -> Bool {
        (left.node, left.epoch, left.worker) < (right.node, right.epoch, right.worker)
    }
}

/// The header of a batch of commands. The batch is the body of a `proposal` and is stored in the
/// log in the same format.
///
/// ```
///   0  version u8 = 1      1  store u8         2  range number u64   10 boundary version u64
///   18 node u64            26 liveness epoch u64                     34 worker u16
///   36 number in the lane u64                  44 leader's time u64  52 count of commands u32
///   56 command: key length u32 | routing key | command length u32 | command bytes      ...
/// ```
/// In place of the time, the proposer sends the cluster version that its commands may need. The
/// leader sets the time when it appends the entry. From `ClusterVersion.isolation` on, the top bit
/// of the time says that the leader's machine is full; see `RangeMachine.isFull`.
package struct CommandEnvelope: Equatable, Sendable {
    package static let formatVersion: UInt8 = 1
    package static let headBytes = 56
    package static let rangeOffset = 1
    package static let boundaryVersionOffset = 10
    package static let numberOffset = 36
    package static let timeOffset = 44
    static let proposerVersionOffset = timeOffset + 7
    package static let countOffset = 52

    package var range: RangeID
    package var boundaryVersion: UInt64
    package var lane: LaneID
    /// From 1, without gaps.
    package var number: UInt64
    package var time: WallTime
    package var count: Int

    package init(
        range: RangeID, boundaryVersion: UInt64, lane: LaneID, number: UInt64, time: WallTime,
        count: Int
    ) {
        self.range = range
        self.boundaryVersion = boundaryVersion
        self.lane = lane
        self.number = number
        self.time = time
        self.count = count
    }

    package func encode(into writer: inout ByteWriter) {
        writer.append(Self.formatVersion)
        writer.append(rangeID: range)
        writer.append(bigEndian: boundaryVersion)
        writer.append(bigEndian: lane.node.rawValue)
        writer.append(bigEndian: lane.epoch.rawValue)
        writer.append(bigEndian: lane.worker.rawValue)
        writer.append(bigEndian: number)
        writer.append(bigEndian: time.milliseconds)
        writer.append(bigEndian: UInt32(truncatingIfNeeded: count))
    }

    package init(_ bytes: RawSpan, reader: inout ByteReader) throws(ByteShortage) {
        guard try reader.readUInt8(bytes) == Self.formatVersion else { throw ByteShortage() }
        range = try reader.readRangeID(bytes)
        boundaryVersion = try reader.readUInt64(bytes)
        let node = NodeID(try reader.readUInt64(bytes))
        let epoch = LivenessEpoch(try reader.readUInt64(bytes))
        let worker = WorkerIndex(try reader.readUInt16(bytes))
        lane = LaneID(node: node, epoch: epoch, worker: worker)
        number = try reader.readUInt64(bytes)
        time = WallTime(milliseconds: try reader.readUInt64(bytes))
        count = Int(try reader.readUInt32(bytes))
    }

    private static var fullBit: UInt64 { 1 << 63 }

    var isLeaderFull: Bool { time.milliseconds & Self.fullBit != 0 }

    /// The value that a leader writes into the time field.
    static func timeField(_ time: WallTime, of leader: RangeReplica) -> WallTime {
        guard leader.machine.isFull else { return time }
        return WallTime(milliseconds: time.milliseconds | fullBit)
    }

    /// The cluster version in a proposal whose time the leader has not set yet.
    static func proposerVersion(_ proposal: UnsafeRawBufferPointer) -> ClusterVersion {
        ClusterVersion(rawValue: proposal[proposerVersionOffset])
    }

    /// Whether exactly `count` commands follow the head and nothing else.
    package func isWhole(_ bytes: RawSpan, reader: ByteReader) -> Bool {
        var reader = reader
        do throws(ByteShortage) {
            for _ in 0..<count {
                _ = try reader.takeLengthPrefixed32(bytes)
                _ = try reader.takeLengthPrefixed32(bytes)
            }
            return reader.isAtEnd
        } catch {
            return false
        }
    }
}
