extension ClusterVersion {
    /// From version 9, a stored subscription says whether the API has added it. The authorizer is
    /// asked about all others when their session is resumed.
    @inlinable package var marksAPISubscriptions: Bool { self >= .purges }
}
