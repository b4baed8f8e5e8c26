import NodeSetup

/// The bounds of a `Callback`.
struct CallbackLimits: Sendable {
    /// The maximum number of waiting requests, and of their bytes.
    static let waitingMax = 16_384
    static let waitingBytesMax = 64 << 20
    static let requestBytesMax = 65_536
    /// A server may drop a longer request because of its size, so that is no sign of an outage.
    static let ordinaryRequestBytesMax = 8_192
    static let responseBytesMax = 262_144
    static let cacheBytesMax = 64 << 20
    /// A denial is reused only briefly, so that a newly permitted client does not have to wait.
    static let denialCacheTime = Duration.seconds(1)

    let connections: Int
    let timeout: Duration
    let cacheTime: Duration

    /// How long a login may wait in the queue, by listener. It leaves time for the response within
    /// `connectTimeout`; otherwise a long queue would get answers only for closed connections.
    static func loginWaits(_ configuration: Configuration, timeout: Duration) -> [String: Duration]
    {
        configuration.listeners.reduce(into: [:]) {
            $0[$1.name] = max($1.connectTimeout - timeout, $1.connectTimeout / 2)
        }
    }
}
