import Base

extension VersionState {
    /// Exits if a range uses a later version than this release knows. Applying what this release
    /// understands of it would make the replica differ from the others.
    @inline(__always)
    package func require(_ version: ClusterVersion, for range: RangeID) {
        if version > supported.newest { refuse(version, range) }
    }

    @inline(never)
    private func refuse(_ version: ClusterVersion, _ range: RangeID) -> Never {
        exitProcess(
            because: "range \(range) uses cluster version \(version), but this release works with "
                + "\(supported); the upgrade was finalized, so start the later release")
    }
}
