import Base

/// A range as the node that was asked knows it.
package struct DoorRange: Equatable, Sendable {
    /// As in the log and in readiness: `inbox range 3`.
    package var name: String
    package var leader: NodeID?
    package var voters: [NodeID]
    package var learners: [NodeID]
    /// How many of the voters are reachable.
    package var livingVoters: Int

    package var hasMajority: Bool { 2 * livingVoters > voters.count }

    package var toleratedFailures: Int {
        Self.toleratedFailures(living: livingVoters, of: voters.count)
    }

    /// How many more voters may fail with a majority left; 0 also if there is none now.
    package static func toleratedFailures(living: Int, of voters: Int) -> Int {
        max(living - (voters / 2 + 1), 0)
    }
}

extension DoorRange {
    func encode(into writer: inout ByteWriter) {
        writer.append(text: name)
        writer.append(optional: leader) { $0.append(bigEndian: $1.rawValue) }
        writer.append(list: voters) { $0.append(bigEndian: $1.rawValue) }
        writer.append(list: learners) { $0.append(bigEndian: $1.rawValue) }
        writer.append(UInt8(clamping: livingVoters))
    }

    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        name = try reader.text(bytes)
        leader = try reader.flag(bytes) ? NodeID(try reader.readUInt64(bytes)) : nil
        voters = try Self.nodes(bytes, &reader)
        learners = try Self.nodes(bytes, &reader)
        livingVoters = Int(try reader.readUInt8(bytes))
    }

    static func list(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage)
        -> [DoorRange]
    {
        try reader.list(bytes) { reader throws(ByteShortage) in try DoorRange(bytes, &reader) }
    }

    private static func nodes(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage)
        -> [NodeID]
    {
        try reader.list(bytes) { reader throws(ByteShortage) in NodeID(try reader.readUInt64(bytes))
        }
    }
}
