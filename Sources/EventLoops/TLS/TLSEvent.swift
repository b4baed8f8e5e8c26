import COpenSSL

/// What happened to a session while bytes were received.
package enum TLSEvent: Equatable, Sendable {
    /// No state change. Plaintext may be available.
    case none
    /// The handshake is complete. Plaintext may already be available.
    case established
    /// The peer has sent close_notify.
    case closed
    /// The session has failed. The caller must send the alert in `output` and close the connection.
    /// The text comes from Apus or OpenSSL, never from the peer.
    case failed(String)
}

/// The negotiated parameters of a session.
package struct TLSNegotiatedParameters: Equatable, Sendable {
    /// In OpenSSL's notation, for example `TLSv1.3`.
    package let version: String
    package let cipher: String
    /// The key exchange group.
    package let group: String?
    /// Nil if none was negotiated.
    package let applicationProtocol: String?
    /// The server name that the client requested (SNI).
    package let serverName: String?
    /// True if the session was resumed.
    package let isResumed: Bool
}

/// The TLS limits of one loop.
package struct TLSLimits: Sendable {
    /// The maximum number of concurrent handshakes. Further incoming ones wait in the loop's
    /// queue, and further outgoing ones fail.
    package var handshakesMax = 1024
    /// Whether outgoing handshakes also yield to established connections.
    package var schedulesOutgoing = false
    /// If more started handshakes than this wait for CPU time, the newest goes first. A load
    /// generator that is far behind would otherwise reach each one after the server's timeout.
    package var orderedStepsMax = Int.max
    /// The part of `handshakesMax` for a listener whose own limit is 0.
    package var listenerHandshakesMax = 256
    /// The maximum number of a listener's handshakes that wait to start. Further ones are rejected.
    package var waitingMax = 32_768
    /// How long a handshake may wait to start.
    package var waitTimeMax = Duration.seconds(60)
    /// Additional concurrent handshakes allowed for pre-shared keys, so that a flood of clients
    /// cannot lock out other nodes.
    package var sharedKeyHandshakesMax = 256
    /// The maximum number of bytes that a client may send in one handshake (hello and
    /// certificates).
    package var handshakeBytesMax = 128 * 1024
    /// The maximum number of bytes that a session may send over its lifetime as automatic responses
    /// to key updates.
    package var automaticResponseBytesMax: UInt32 = 64 * 1024
    /// The maximum number of encrypted bytes that one call may produce.
    package var outputBytesMax = 64 << 20
    /// The largest output buffer that is kept between calls.
    package var outputBytesKept = 256 * 1024

    package init() {}

    /// Handshakes get this fraction of the memory, because their peers are not yet authenticated.
    private static var handshakeMemoryDivisor: Int { 8 }
    /// The memory that is budgeted for one unfinished handshake.
    private static var handshakeBytes: Int { 64 << 10 }
    /// Even on a small node, a few slow peers must not take all places.
    private static var derivedHandshakesMin: Int { 256 }
    /// Even on a large node, one loop has to do the work of all its handshakes.
    private static var derivedHandshakesMax: Int { 16_384 }

    /// Sets the limits on handshakes from those of the listeners. The listeners whose limit is 0
    /// divide an eighth of the loop's share of `memory`, at 64 KiB for a handshake.
    package mutating func limitHandshakes(listeners: [Int], memory: Int, loops: Int) {
        let shares = max(listeners.count { $0 == 0 }, 1) * loops
        let affordable = memory / Self.handshakeMemoryDivisor / Self.handshakeBytes / shares
        listenerHandshakesMax = min(
            max(affordable, Self.derivedHandshakesMin), Self.derivedHandshakesMax)
        handshakesMax = listeners.map { $0 == 0 ? listenerHandshakesMax : $0 }.reduce(0, +)
    }
}

/// The counters of a loop's TLS engine since it started.
package struct TLSCounters: Equatable, Sendable {
    /// The measured memory of an idle session without a client certificate. OpenSSL reports none.
    package static var sessionBytes: Int { 16_000 }
    package static var compactSessionBytes: Int { 1_000 }

    /// An estimate of the memory of the open sessions.
    var byteCount: Int {
        (sessions - compact) * Self.sessionBytes + compact * Self.compactSessionBytes
    }

    /// The number of open sessions, and how many of them are handshaking or compact.
    package internal(set) var sessions = 0
    package internal(set) var handshaking = 0
    package internal(set) var compact = 0
    /// The number of completed handshakes, how many of them resumed a session, and the number of
    /// failed handshakes.
    package internal(set) var handshakes = 0
    package internal(set) var resumed = 0
    package internal(set) var failed = 0
}

/// A client's saved session, used for resumption. Its owner keeps it for as long as it may
/// reconnect.
package final class TLSTicket {
    let session: OpaquePointer

    /// Takes ownership of the caller's reference.
    init(_ session: OpaquePointer) { self.session = session }

    deinit { SSL_SESSION_free(session) }
}
