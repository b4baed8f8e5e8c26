/// The will of a connection. Its record is stored in the will row with this `number`.
///
/// `SessionBytes` stores it as raw bytes, so it must not hold a reference.
struct WillState: Equatable {
    var number: UInt64
    var delaySeconds: UInt32
    /// When the will is due, in milliseconds of range time. 0 while its connection is attached.
    var dueAt: UInt64
    var byteCount: UInt32
    /// The connection's node shut down. The client has `delaySeconds` to reconnect, regardless
    /// of its session's type and expiry.
    var isPostponed = false
    /// The range was down when the postponed will became due, and the delay was restarted.
    var wasMissed = false
    var cause = WillCause.unknown

    /// The will's bits in the flags of the meta row.
    var flags: UInt8 { 2 | (isPostponed ? 4 : 0) | (wasMissed ? 8 : 0) }
}
