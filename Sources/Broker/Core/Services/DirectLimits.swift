import Base

/// The numbers that decide when direct delivery is worth it. They affect only cost and never
/// safety, which the simulator shows with extreme values.
package struct DirectLimits: Sendable {
    /// The option `directDelivery`.
    package var isEnabled = true

    // MARK: Messages

    /// A larger message gains little, and would have to be kept twice.
    static var recordBytesMax: Int { 16 << 10 }
    /// With more queues, one of them is too likely to hand the message back.
    static var queuesMax: Int { 4 }

    // MARK: Subscribers

    /// A message is stored if its subscriber has not acknowledged it within this time.
    package var deadline = Duration.milliseconds(25)
    /// A subscriber is slow if `slowCount` PUBACKs in a row take longer than `quickTime`, over at
    /// least `slowTime`. A pause of the machine is shorter than that.
    package var quickTime = Duration.milliseconds(4)
    package var slowTime = Duration.milliseconds(100)
    static var slowCount: Int { 8 }
    /// An invitation that is unused for this long is withdrawn, which frees its memory.
    package var invitationTime = Duration.seconds(60)

    // MARK: Publishers

    /// A connection's open publishes go to one subscriber. With more of them, they are stored. That
    /// leaves room for other publishers, and lets a group spread a burst over its members.
    package var openMax = (session: 256, group: 32)
    /// After this many overlapping publishes, the next member of a group takes its turn. A session
    /// gets further ones only while that is quicker than storing them.
    package var runMax: UInt8 = 64
    /// A publisher does not notice a round trip that is this many times shorter than its pause.
    package var pauseFactor: UInt64 = 10
    /// After this pause, a publisher does not notice the round trip of any quick subscriber.
    package var patientPause = Duration.milliseconds(40)
    /// A publisher that never pauses is never idle for a whole query. After this many stored
    /// messages, its next one therefore waits for a query.
    package var storedBeforeHold: UInt8 = 16
    /// If its publishes overlap, it must wait for their commits too. It does so at most this often,
    /// and gives up after about `drainTimeMax`.
    package var drainInterval = Duration.seconds(1)
    package var drainTimeMax = Duration.milliseconds(20)

    // MARK: Shortcuts

    /// A queue gets a shortcut after this many messages within `busyTime`. It loses the shortcut
    /// after that time without a message.
    package var busyCount = 16
    package var busyTime = Duration.seconds(8)
    /// The shortcuts of one worker.
    static var shortcutsMax: Int { 1_024 }
    /// A shortcut in use is queried this often, to find a group's returning members.
    package var refreshInterval = Duration.seconds(1)
    /// The wait for the next query if a publisher needs one, and after a first failure.
    package var retryWaitMin = Duration.milliseconds(100)
    /// The wait doubles up to this, unless the shortcut has worked for `steadyTime`.
    package var retryWaitMax = Duration.seconds(30)
    package var steadyTime = Duration.milliseconds(2_500)
    /// A connection's worker hangs if it has responded to no message for this long.
    var overdueTime: Duration { deadline * 4 }

    package init() {}
}
