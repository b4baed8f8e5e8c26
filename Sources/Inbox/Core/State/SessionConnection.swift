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
    /// The low 24 bits of the token of that read.
    private var readTokenHigh: UInt8 = 0
    private var readTokenLow: UInt16 = 0
    /// The largest send window that the connection has had, or `UInt16.max` if that is not known.
    /// It is replicated; see `InboxMachine+Sent`.
    private(set) var sendWindow: UInt16
    /// Every entry before this sequence number has been pushed or removed.
    var nextSequence: UInt64 = 0
    /// The credit granted since the last restart of pushing, and how much of it has been used.
    private var messagesTotal: UInt64 = 0
    private var bytesTotal: UInt64 = 0
    private var messagesPushed: UInt64 = 0
    private var bytesPushed: UInt64 = 0

    init(address: WorkerAddress, token: UInt64, epoch: LivenessEpoch, sendWindow: UInt16) {
        self.address = address
        self.token = token
        self.epoch = epoch
        self.sendWindow = sendWindow
    }

    /// A known window never shrinks, because the messages of the wider one may still be in flight.
    mutating func setWindow(_ window: UInt16) {
        sendWindow = sendWindow == .max ? window : max(sendWindow, window)
    }

    var hasCredit: Bool { messagesPushed < messagesTotal && bytesPushed < bytesTotal }
    var messageCredit: UInt64 { messagesTotal - min(messagesPushed, messagesTotal) }
    var byteCredit: UInt64 { bytesTotal - min(bytesPushed, bytesTotal) }

    /// Returns false if the credit continues one that this leader does not have.
    mutating func grant(_ credit: CreditMessage) -> Bool {
        if credit.restarts {
            self = SessionConnection(
                address: address, token: token, epoch: epoch, sendWindow: sendWindow)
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
        readTokenHigh = UInt8(truncatingIfNeeded: token >> 16)
        readTokenLow = UInt16(truncatingIfNeeded: token)
    }

    /// Returns false if the connection no longer waits for this read.
    mutating func endRead(_ token: UInt64) -> Bool {
        guard push == .reading, readTokenLow == UInt16(truncatingIfNeeded: token),
            readTokenHigh == UInt8(truncatingIfNeeded: token >> 16)
        else { return false }
        push = .ready
        return true
    }
}
