import Base

/// The period after a start or a lost quorum in which the links open one by one.
///
/// Owned by `Connectivity`. It ends as soon as all nodes are connected, and after
/// `ConnectivityLimits.reunionTime` at the latest.
struct Reunion {
    private var endsAt = ConnectivityLimits.reunionTime
    private var quorumAt = Duration.zero
    private(set) var isOngoing = true

    mutating func review(hasQuorum: Bool, isWhole: Bool, at time: Duration) {
        if hasQuorum { quorumAt = time }
        // A quorum that is missing only until a detour is found does not count.
        if time >= quorumAt + ConnectivityLimits.linkSilenceMax {
            endsAt = time + ConnectivityLimits.reunionTime
        } else if hasQuorum, isWhole {
            endsAt = min(endsAt, time)
        }
        isOngoing = time < endsAt
    }
}
