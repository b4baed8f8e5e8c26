import Base
import KV

/// A range, as known to the node that handled the request.
package struct AdminRange: Equatable, Sendable {
    /// The size and load of a range, as its leader last reported them.
    package struct Usage: Equatable, Sendable {
        package var bytes: Int
        package var keys: Int
        /// Operations per second.
        package var load: Int

        package init(bytes: Int, keys: Int, load: Int) {
            self.bytes = bytes
            self.keys = keys
            self.load = load
        }
    }

    package var id: RangeID
    package var bounds: KeyBounds
    package var boundaryVersion: UInt64
    package var leader: NodeID?
    package var voters: [NodeID]
    package var learners: [NodeID]
    /// How many of the voters are reachable.
    package var liveVoters: Int
    /// How many of those are also serving, up to date and able to store more.
    package var dependableVoters: Int
    /// The leader's home loop. Nil if it is not known.
    package var homeLoop: WorkerIndex?
    /// Nil until a leader has reported.
    package var usage: Usage?

    package init(
        id: RangeID, bounds: KeyBounds, boundaryVersion: UInt64, leader: NodeID? = nil,
        voters: [NodeID], learners: [NodeID], liveVoters: Int, dependableVoters: Int,
        homeLoop: WorkerIndex? = nil, usage: Usage? = nil
    ) {
        self.id = id
        self.bounds = bounds
        self.boundaryVersion = boundaryVersion
        self.leader = leader
        self.voters = voters
        self.learners = learners
        self.liveVoters = liveVoters
        self.dependableVoters = dependableVoters
        self.homeLoop = homeLoop
        self.usage = usage
    }

    /// The name used in the log and in readiness reports, such as `inbox range 3`.
    package var name: String { "\(id.store) range \(id.number)" }

    package var hasMajority: Bool { 2 * liveVoters > voters.count }

    package var toleratedFailures: Int {
        Self.toleratedFailures(alive: dependableVoters, of: voters.count)
    }

    /// How many more voters can fail without losing the quorum. Also 0 if the quorum is already
    /// lost.
    package static func toleratedFailures(alive: Int, of voters: Int) -> Int {
        max(alive - (voters / 2 + 1), 0)
    }
}

extension AdminRange {
    func encode(into writer: inout ByteWriter) {
        writer.append(rangeID: id)
        writer.append(bytes32: bounds.start)
        writer.append(optional: bounds.end) { $0.append(bytes32: $1) }
        writer.append(bigEndian: boundaryVersion)
        writer.append(optional: leader) { $0.append(bigEndian: $1.rawValue) }
        writer.append(list: voters) { $0.append(bigEndian: $1.rawValue) }
        writer.append(list: learners) { $0.append(bigEndian: $1.rawValue) }
        writer.append(UInt8(clamping: liveVoters))
        writer.append(UInt8(clamping: dependableVoters))
        writer.append(optional: homeLoop) { $0.append(bigEndian: $1.rawValue) }
        writer.append(optional: usage) { writer, usage in
            for amount in [usage.bytes, usage.keys, usage.load] { writer.append(amount: amount) }
        }
    }

    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        id = try reader.readRangeID(bytes)
        bounds = KeyBounds(
            start: try reader.bytes32(bytes),
            end: try reader.flag(bytes) ? try reader.bytes32(bytes) : nil)
        boundaryVersion = try reader.readUInt64(bytes)
        leader = try reader.flag(bytes) ? NodeID(try reader.readUInt64(bytes)) : nil
        voters = try Self.nodes(bytes, &reader)
        learners = try Self.nodes(bytes, &reader)
        liveVoters = Int(try reader.readUInt8(bytes))
        dependableVoters = Int(try reader.readUInt8(bytes))
        homeLoop = try reader.flag(bytes) ? WorkerIndex(try reader.readUInt16(bytes)) : nil
        usage = try reader.optional(bytes) { reader throws(ByteShortage) in
            Usage(
                bytes: try reader.amount(bytes), keys: try reader.amount(bytes),
                load: try reader.amount(bytes))
        }
    }

    private static func nodes(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage)
        -> [NodeID]
    {
        try reader.list(bytes) { reader throws(ByteShortage) in NodeID(try reader.readUInt64(bytes))
        }
    }
}
