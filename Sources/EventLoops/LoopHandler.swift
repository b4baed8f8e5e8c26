import Base

/// Identifies a connection within one loop by its index in the connection table and its
/// registration number. An id is never reused. Calls with the id of a closed connection do nothing.
@usableFromInline
package struct ConnectionID: Hashable, Sendable {
    /// The index is in the high 32 bits and the registration number in the low 32 bits.
    @usableFromInline package var rawValue: UInt64

    @inlinable
    package init(rawValue: UInt64) { self.rawValue = rawValue }

    @inlinable
    init(index: Int32, generation: UInt32) {
        rawValue = UInt64(UInt32(bitPattern: index)) << 32 | UInt64(generation)
    }

    /// An id that matches no connection.
    package static let none = ConnectionID(rawValue: 0)

    @inlinable
    package var index: Int32 { Int32(truncatingIfNeeded: rawValue >> 32) }
    @inlinable
    var generation: UInt32 { UInt32(truncatingIfNeeded: rawValue) }
}

/// Why a connection was closed.
package enum CloseReason: Equatable, Sendable {
    /// The peer closed its side.
    case peerClosed
    /// The connection failed with this system error.
    case reset(errno: Int32)
    /// `close` was called, or the loop stopped.
    case closedByUs
    /// Unconsumed input exceeded the limit set by `setInputLimit`.
    case inputLimit
    /// The TLS handshake failed or the PROXY header was invalid. The text gives the reason.
    case handshakeFailed(String)
    /// The TLS handshake failed on the client's certificate. The chain is trusted if only its dates
    /// or a revocation list refuse it. The client has not proved that it owns the certificate.
    indirect case certificateRefused(String, PeerCertificate, hasTrustedChain: Bool)
    /// One of the loop's own timeouts, such as the handshake timeout, expired.
    case timeout
}

/// Receives a loop's events. All methods are called on the thread that runs the loop.
package protocol LoopHandler: AnyObject {
    /// Called on the loop's thread before the first turn.
    func started(_ loop: EventLoop)
    /// Admits or rejects a new connection. Called once the peer's address is known: after the PROXY
    /// header, if the listener uses one, and before any handshake. Returning false closes the
    /// connection immediately. The method may call `pauseAccepting`.
    func arrived(_ connection: ConnectionID, listener: Int, peer: PeerAddress) -> Bool
    /// A connection that `arrived` admitted has released its descriptor.
    func left(_ connection: ConnectionID, listener: Int)
    /// A listener has paused accepting, because descriptors ran out or the handler requested it.
    /// `acceptResumed` is called when it resumes, and may call `pauseAccepting` again.
    func acceptPaused(listener: Int, reason: AcceptPause)
    func acceptResumed(listener: Int)
    /// An incoming connection is ready for data: the PROXY header has been read and, on TLS
    /// listeners, the handshake is complete.
    func accepted(
        _ connection: ConnectionID, listener: Int, peer: PeerAddress, local: PeerAddress)
    /// A connection started by `connect` is ready for data, after the handshake if it uses TLS.
    /// `received` and `closed` follow as for accepted connections.
    func connected(_ connection: ConnectionID)
    /// A connection started by `connect` could not be opened. Its id is no longer valid.
    func connectFailed(_ connection: ConnectionID, _ failure: ConnectFailure)
    /// The connections with these slots are about to get input. It must change nothing.
    func prefetch(slots: UnsafeBufferPointer<Int32>)
    /// Delivers input and returns the number of bytes consumed. The loop buffers the rest and
    /// delivers it again together with later input. The handler may modify the bytes in place.
    func received(
        _ connection: ConnectionID, bytes: UnsafeMutableRawBufferPointer
    ) -> Int
    /// The peer has stopped sending, and `received` has seen all its input. Called only with
    /// `ListenerOptions.allowsHalfClose`, and possibly more than once.
    func inputEnded(_ connection: ConnectionID)
    /// Called exactly once for each connection that was accepted or connected. `slot(of:)` still
    /// works during the call.
    func closed(_ connection: ConnectionID, reason: CloseReason)
    /// A connection closed before it was accepted, because the PROXY header or the TLS handshake
    /// failed.
    func turnedAway(listener: Int, peer: PeerAddress, reason: CloseReason)
    /// Output fell to the low watermark after having been above the high one.
    func outputDrained(_ connection: ConnectionID)
    /// Whether further work depends on how soon the peer's response to its output is read. Only a
    /// loop that is behind asks: see `EarlyReads`. The method must not change the loop's state.
    func awaitsResponse(from connection: ConnectionID) -> Bool
    /// A timer of this handler is due.
    func fired(_ token: UInt64)
    /// Delivers one block of mail from another loop, or from a non-loop thread
    /// (`WorkerIndex.outside`).
    func mail(_ bytes: UnsafeRawBufferPointer, from worker: WorkerIndex)
    /// A datagram arrived on a socket from `openDatagrams`. The handler may modify the bytes in
    /// place.
    func datagram(_ bytes: UnsafeMutableRawBufferPointer, from peer: PeerAddress, socket: Int)
    /// The last chance to append output and mail in this turn. Sockets are flushed afterwards.
    func turnEnding()
    /// The loop was asked to drain and has closed its listeners. The handler must close the
    /// connections and then call `stop` on the loop.
    func draining()
}

extension LoopHandler {
    /// Does nothing. The default for handlers without PROXY or TLS listeners.
    package func turnedAway(listener: Int, peer: PeerAddress, reason: CloseReason) {}

    /// By default, connections are read in the kernel's order.
    package func awaitsResponse(from connection: ConnectionID) -> Bool { false }

    /// Admits every connection by default.
    package func arrived(
        _ connection: ConnectionID, listener: Int, peer: PeerAddress
    ) -> Bool { true }
    /// Does nothing. The default for handlers that open no connections.
    package func prefetch(slots: UnsafeBufferPointer<Int32>) {}
    package func connected(_ connection: ConnectionID) {}
    package func connectFailed(_ connection: ConnectionID, _ failure: ConnectFailure) {}
    /// Does nothing. The default for handlers without datagram sockets.
    package func datagram(
        _ bytes: UnsafeMutableRawBufferPointer, from peer: PeerAddress, socket: Int
    ) {}
    package func inputEnded(_ connection: ConnectionID) {}
    package func left(_ connection: ConnectionID, listener: Int) {}
    package func acceptPaused(listener: Int, reason: AcceptPause) {}
    package func acceptResumed(listener: Int) {}
}

/// Why a listener has paused accepting.
package enum AcceptPause: Equatable, Sendable {
    /// Out of descriptors, or of memory for sockets.
    case exhausted(errno: Int32)
    /// The handler requested the pause.
    case asked
}

extension WorkerIndex {
    /// The sender of mail that non-loop threads post.
    package static let outside = WorkerIndex(.max)
}

/// A loop's counters since it started. Read them on the loop's thread.
package struct LoopCounters: Equatable, Sendable {
    package var turns: UInt64 = 0
    package var accepted: UInt64 = 0
    package var closed: UInt64 = 0
    /// Outgoing connections that were opened, and attempts that failed.
    package var opened: UInt64 = 0
    package var openFailures: UInt64 = 0
    /// Connections rejected because of `connectionsMax` or by the handler's `arrived`.
    package var refused: UInt64 = 0
    /// The number of times that accepting paused, because descriptors ran out or to limit the
    /// connection rate.
    package var acceptPauses: UInt64 = 0
    package var bytesIn: UInt64 = 0
    package var bytesOut: UInt64 = 0
    /// Receives that returned data, and sends submitted to the kernel.
    package var reads: UInt64 = 0
    package var sends: UInt64 = 0
    /// Datagrams received, sent, rejected by the kernel, and dropped because they were too large.
    package var datagramsIn: UInt64 = 0
    package var datagramsOut: UInt64 = 0
    package var datagramsUnsent: UInt64 = 0
    package var datagramsOversize: UInt64 = 0
    /// Times that another thread woke this loop, and that this loop woke another.
    package var wakes: UInt64 = 0
    package var wakesSent: UInt64 = 0
    /// The number of times that the loop paused to batch events before sleeping.
    package var pauses: UInt64 = 0
    package var mailBlocksIn: UInt64 = 0
    package var mailBlocksOut: UInt64 = 0
    /// The number of times that a full ring held mail back at the sender at the end of a turn.
    package var mailDeferred: UInt64 = 0
    package var timersFired: UInt64 = 0
    /// Turn durations in nanoseconds, from waking to the end of the turn: the longest, the last,
    /// and a moving average that gives each new turn a weight of one eighth.
    package var turnLongest: UInt64 = 0
    package var turnLast: UInt64 = 0
    package var turnAverage: UInt64 = 0
    /// Bytes of pooled blocks in use, and kept for reuse.
    package var poolInUse = 0
    package var poolKept = 0
}
