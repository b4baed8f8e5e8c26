import Base

/// What a node tells a peer about its machine, once a second and when their link opens
/// (`nodeHealth`).
///
/// ```
///   wall time u64 | certain time u64 | sync time in microseconds u32
///   the sender's log, then the receiver's as the sender remembers it: see `LogWitness.Sighting`
///   only with a `DowntimeClaim`: the cluster time that it claims u64 | its basis u8
/// ```
package struct HealthReport: Equatable, WireRecord {
    var wallTime = WallTime.zero
    /// A time that the cluster time has certainly reached.
    var certainTime = WallTime.zero
    var syncTime = Duration.zero
    var ownLog = LogWitness.Sighting()
    var peerLog = LogWitness.Sighting()
    /// The sender's `DowntimeClaim`.
    package var claim: Claim?

    /// A `DowntimeClaim` that does not depend on the sender's steady time.
    package struct Claim: Equatable, WireRecord {
        /// The sender has rebooted, but has not read its clocks yet. A link can open before that.
        static let pending = Claim(time: .zero, basis: .contradicted)

        var time: WallTime
        var basis: DowntimeClaim.Basis

        package static var blank: Self { pending }

        package mutating func code(_ wire: inout Wire) {
            wire.field(&time)
            var number = basis.rawValue
            wire.field(&number)
            basis = DowntimeClaim.Basis(rawValue: number) ?? .contradicted
        }
    }

    package init() {}

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&wallTime)
        wire.field(&certainTime)
        var microseconds = UInt32(clamping: syncTime.nanoseconds / 1_000)
        wire.field(&microseconds)
        syncTime = .microseconds(microseconds)
        wire.field(&ownLog)
        wire.field(&peerLog)
        wire.trailing(&claim)
    }
}
