import Base

extension Wire {
    /// A duration in whole milliseconds, as u64.
    mutating func milliseconds(_ duration: inout Duration) {
        var count = UInt64(duration / .milliseconds(1))
        field(&count)
        duration = .milliseconds(count)
    }
}
