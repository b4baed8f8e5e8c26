import Base

/// What a node tells a peer about its machine, once a second and when their link opens
/// (`nodeHealth`, from `ClusterVersion.budgets` on).
///
/// ```
///   wall time u64 | certain time u64 | sync time in microseconds u32
///   the sender's log, then the receiver's as the sender remembers it: see `LogWitness.Sighting`
/// ```
struct HealthReport: Equatable {
    var wallTime = WallTime.zero
    /// A time that the cluster time has certainly reached.
    var certainTime = WallTime.zero
    var syncTime = Duration.zero
    var ownLog = LogWitness.Sighting()
    var peerLog = LogWitness.Sighting()

    init() {}

    func encode(into writer: inout ByteWriter) {
        writer.append(bigEndian: wallTime.milliseconds)
        writer.append(bigEndian: certainTime.milliseconds)
        writer.append(bigEndian: UInt32(clamping: syncTime.nanoseconds / 1_000))
        ownLog.encode(into: &writer)
        peerLog.encode(into: &writer)
    }

    init(_ bytes: RawSpan, reader: inout ByteReader) throws(ByteShortage) {
        wallTime = WallTime(milliseconds: try reader.readUInt64(bytes))
        certainTime = WallTime(milliseconds: try reader.readUInt64(bytes))
        syncTime = .microseconds(try reader.readUInt32(bytes))
        ownLog = try LogWitness.Sighting(bytes, reader: &reader)
        peerLog = try LogWitness.Sighting(bytes, reader: &reader)
    }
}
