/// What the versions after the oldest supported one permit. Code asks for one of these, and
/// compares no version with a constant.
extension ClusterVersion {
    // MARK: Version 9

    /// A stored ban may discard the wills of its clients.
    @inlinable package var bansWills: Bool { self >= .purges }
    /// The purge of a tenant is recorded, so that it finishes after a crash.
    @inlinable package var recordsPurges: Bool { self >= .purges }
    /// A connection may have a mount point, which its persistent session keeps.
    @inlinable package var hasMountPoints: Bool { self >= .purges }
    /// Bans, searches and `AdminConnection` know certificates, and rules accept `client=%u`.
    @inlinable package var identifiesCertificates: Bool { self >= .purges }
    /// A `WithdrawCommand` removes queued messages.
    @inlinable package var withdrawsMessages: Bool { self >= .purges }

    // MARK: Version 10

    /// A resumed session moves its subscriptions to the mount point of its new connection.
    @inlinable package var movesMountPoints: Bool { self >= .confinement }
}

extension ClusterVersion {
    /// Says that something, named in the plural, waits for this version.
    package func refusal(of subject: String) -> String {
        "\(subject) need cluster version \(self); upgrade every node, then run "
            + "`apus ctl cluster finalize`"
    }
}
