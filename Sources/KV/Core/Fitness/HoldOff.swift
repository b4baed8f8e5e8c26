/// The time that a node must run without a fault before it may lead again. It grows with each
/// relapse, so that a fault that comes and goes moves the ranges only a few times.
///
/// ```
///   fault |####|        |##|                        |#|  |#|
///   unfit |#######|     |###############|           |##########################################...
///               10 s            40 s                               160 s
/// ```
/// A fault during a hold-off restarts it. Invariant: `length` is from `lengthMin` to `lengthMax`.
package struct HoldOff {
    package static let lengthMin = Duration.seconds(10)
    package static let lengthMax = Duration.seconds(600)
    private static let factor = 4
    /// A fault counts as a relapse if the previous hold-off has ended less than this long ago.
    static let memory = Duration.seconds(600)

    private var length = lengthMin
    private var end: Duration?

    package init() {}

    /// Call it repeatedly while the fault lasts.
    package mutating func recordFault(at time: Duration) {
        if let end, time >= end {
            let isRelapse = time < end + Self.memory
            length = isRelapse ? min(length * Self.factor, Self.lengthMax) : Self.lengthMin
        }
        end = time + length
    }

    package func isActive(at time: Duration) -> Bool { end.map { time < $0 } ?? false }
}
