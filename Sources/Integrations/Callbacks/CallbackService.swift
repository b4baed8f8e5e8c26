/// Why a `Callback` has no response.
typealias CallbackFailure = OutboundHTTP.Failure

/// What a `Callback` asks: an HTTP server or a database.
protocol CallbackService: Sendable {
    associatedtype Response: CacheableResponse
    /// Takes the outcome, and why the server seems to be down, if it does.
    typealias Completion = @Sendable (Result<Response, CallbackFailure>, Outage?) -> Void

    /// Names the service in the log.
    static var subject: String { get }
    /// The outcome of a request above `CallbackLimits.requestBytesMax`, which is not sent.
    static var requestTooLong: Result<Response, CallbackFailure> { get }

    /// Returns at once, and later calls `begin` on a thread that is not a loop. If that returns a
    /// completion, sends the request and calls the completion once.
    func send(_ body: [UInt8], begin: @escaping @Sendable () -> Completion?)
}

/// What the cache of a `Callback` needs to know about a response.
protocol CacheableResponse: Sendable {
    var isAllowing: Bool { get }
    /// Seconds since 1970.
    var expiry: Double? { get }
    var bytes: Int { get }
}
