import Base

/// The connection that is attached to a session, and what the leader has pushed to it. 72 bytes.
///
/// The location is replicated. The push position and the credit exist only on the leader, and are
/// valid unless `push` is `off`.
struct SessionConnection {
    /// Whether entries can be pushed.
    enum PushState {
        /// This leader has no credit from the connection.
        case off
        case ready
        /// The next page waits until the range may start another read; see `pumpWaiting`.
        case waitingToRead
        /// No later entry is pushed until the read of the next page completes.
        case reading
    }

    var token: UInt64
    /// The epoch of the connection's node.
    var epoch: LivenessEpoch
    var address: WorkerAddress
    var push = PushState.off
    /// The low bits of the token of that read.
    private var readToken: UInt32 = 0
    /// Every entry before this sequence number has been pushed or removed.
    var nextSequence: UInt64 = 0
    /// The credit granted since the last restart of pushing, and how much of it has been used.
    private var messagesTotal: UInt64 = 0
    private var bytesTotal: UInt64 = 0
    private var messagesPushed: UInt64 = 0
    private var bytesPushed: UInt64 = 0

    init(address: WorkerAddress, token: UInt64, epoch: LivenessEpoch) {
        self.address = address
        self.token = token
        self.epoch = epoch
    }

    var hasCredit: Bool { messagesPushed < messagesTotal && bytesPushed < bytesTotal }
    var messageCredit: UInt64 { messagesTotal - min(messagesPushed, messagesTotal) }
    var byteCredit: UInt64 { bytesTotal - min(bytesPushed, bytesTotal) }

    /// Returns false if the credit continues one that this leader does not have.
    mutating func grant(_ credit: CreditMessage) -> Bool {
        if credit.restarts {
            self = SessionConnection(address: address, token: token, epoch: epoch)
            push = .ready
            nextSequence = credit.cursor &+ 1
        }
        guard push != .off else { return false }
        messagesTotal = max(messagesTotal, credit.messagesTotal)
        bytesTotal = max(bytesTotal, credit.bytesTotal)
        return true
    }

    /// Uses credit for one message.
    mutating func recordPush(bytes: Int) {
        messagesPushed += 1
        bytesPushed += UInt64(bytes)
    }

    mutating func beginRead(_ token: UInt64) {
        push = .reading
        readToken = UInt32(truncatingIfNeeded: token)
    }

    /// Returns false if the connection no longer waits for this read.
    mutating func endRead(_ token: UInt64) -> Bool {
        guard push == .reading, readToken == UInt32(truncatingIfNeeded: token) else { return false }
        push = .ready
        return true
    }
}
