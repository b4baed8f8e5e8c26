import Base

/// What a node tells a peer about its machine, once a second and when their link opens
/// (`nodeHealth`, from `ClusterVersion.budgets` on).
///
/// ```
///   wall time u64 | certain time u64 | sync time in microseconds u32
///   the sender's log, then the receiver's as the sender remembers it: see `LogWitness.Sighting`
///   only with a `DowntimeClaim`: the cluster time that it claims u64 | its basis u8
/// ```
package struct HealthReport: Equatable {
    var wallTime = WallTime.zero
    /// A time that the cluster time has certainly reached.
    var certainTime = WallTime.zero
    var syncTime = Duration.zero
    var ownLog = LogWitness.Sighting()
    var peerLog = LogWitness.Sighting()
    /// The sender's `DowntimeClaim`. There is none before `ClusterVersion.definitions`.
    package var claim: Claim?

    /// A `DowntimeClaim` that does not depend on the sender's steady time.
    package struct Claim: Equatable {
        /// The sender has rebooted, but has not read its clocks yet. A link can open before that.
        static let pending = Claim(time: .zero, basis: .contradicted)

        var time: WallTime
        var basis: DowntimeClaim.Basis
    }

    package init() {}

    func encode(into writer: inout ByteWriter) {
        writer.append(bigEndian: wallTime.milliseconds)
        writer.append(bigEndian: certainTime.milliseconds)
        writer.append(bigEndian: UInt32(clamping: syncTime.nanoseconds / 1_000))
        ownLog.encode(into: &writer)
        peerLog.encode(into: &writer)
        guard let claim else { return }
        writer.append(bigEndian: claim.time.milliseconds)
        writer.append(claim.basis.rawValue)
    }

    init(_ bytes: RawSpan, reader: inout ByteReader) throws(ByteShortage) {
        wallTime = WallTime(milliseconds: try reader.readUInt64(bytes))
        certainTime = WallTime(milliseconds: try reader.readUInt64(bytes))
        syncTime = .microseconds(try reader.readUInt32(bytes))
        ownLog = try LogWitness.Sighting(bytes, reader: &reader)
        peerLog = try LogWitness.Sighting(bytes, reader: &reader)
        guard !reader.isAtEnd else { return }
        claim = Claim(
            time: WallTime(milliseconds: try reader.readUInt64(bytes)),
            basis: DowntimeClaim.Basis(rawValue: try reader.readUInt8(bytes)) ?? .contradicted)
    }
}
