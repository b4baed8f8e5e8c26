/// What the versions after the oldest supported one permit. Code asks for one of these, and
/// compares no version with a constant.
extension ClusterVersion {
    // MARK: Version 9

    /// A stored ban may discard the wills of its clients.
    @inlinable package var bansWills: Bool { self >= .purges }
    /// A stored subscription says whether the API has added it. The authorizer is asked about all
    /// others when their session is resumed.
    @inlinable package var marksAPISubscriptions: Bool { self >= .purges }
    /// The purge of a tenant is recorded, so that it finishes after a crash.
    @inlinable package var recordsPurges: Bool { self >= .purges }
}

extension ClusterVersion {
    /// Says that something, named in the plural, waits for this version.
    package func refusal(of subject: String) -> String {
        "\(subject) need cluster version \(self); upgrade every node, then run "
            + "`apus ctl cluster finalize`"
    }
}
