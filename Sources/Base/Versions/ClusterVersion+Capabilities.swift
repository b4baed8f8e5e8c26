/// What the versions after the oldest supported one permit. Code asks for one of these, and
/// compares no version with a constant.
extension ClusterVersion {
    // MARK: Version 10

    /// A resumed session moves its subscriptions to the mount point of its new connection.
    @inlinable package var movesMountPoints: Bool { self >= .confinement }
}
