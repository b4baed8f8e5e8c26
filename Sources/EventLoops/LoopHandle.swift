import Base
import CLinux

/// The part of a loop that other threads use to wake it, signal it and send it mail.
///
/// The handle stays valid until its last reference is released, even if the loop has already
/// stopped.
package final class LoopHandle: @unchecked Sendable {
    /// Mail from non-loop threads and its total size in bytes, which `outsideMax` limits.
    private struct ExternalMail {
        var envelopes: [[UInt8]] = []
        var count = 0
    }

    /// What the sender of urgent mail must do for a loop that is not asleep.
    private enum PauseState: UInt32 {
        /// Nothing: the loop has been told already, or has no interval.
        case notified
        /// Store `notified`, which the loop sees before it pauses.
        case running
        /// Also wake the thread, which waits for this word to change.
        case pausing
    }

    private let inbox = Guarded<ExternalMail>(ExternalMail())
    /// Bounded by the connections that the other loops accept.
    private let arrivals = Guarded<[MovingConnection]>([])
    /// The pending signals. This word and `sleeping` are shared between threads and are on separate
    /// cache lines.
    private let pendingSignals: UnsafeMutablePointer<UInt32>
    /// 1 while the loop sleeps or is about to.
    private let sleeping: UnsafeMutablePointer<UInt32>
    /// A `PauseState`, on the cache line of `sleeping`.
    private let pauseState: UnsafeMutablePointer<UInt32>
    private let descriptor: Int32
    /// Its word is on the cache line of `sleeping`.
    let custody: Custody
    let mailFlags: MailFlags
    /// The first worker's handle, which wakes the carrier. Nil if this is that handle.
    private let first: LoopHandle?
    package let worker: WorkerIndex

    /// The maximum number of bytes of mail from non-loop threads that may be queued for the loop.
    package static let outsideMax = 64 * 1024 * 1024

    struct PendingSignals: OptionSet {
        var rawValue: UInt32
        static let drain = PendingSignals(rawValue: 1)
        static let stop = PendingSignals(rawValue: 2)
        static let mail = PendingSignals(rawValue: 4)
        static let open = PendingSignals(rawValue: 8)
        static let recheck = PendingSignals(rawValue: 16)
        static let turn = PendingSignals(rawValue: 32)
        static let connections = PendingSignals(rawValue: 64)
    }

    init(worker: WorkerIndex, first: LoopHandle?, mailFlags: MailFlags) throws(LoopError) {
        self.worker = worker
        self.first = first
        self.mailFlags = mailFlags
        pendingSignals = .allocate(capacity: 64)
        pendingSignals.initialize(repeating: 0, count: 64)
        sleeping = pendingSignals + 32
        pauseState = sleeping + 1
        custody = Custody(sleeping + 2)
        descriptor = apus_eventfd()
        if descriptor < 0 {
            throw .cannotStart(reason: "eventfd: " + System.describe(-descriptor))
        }
    }

    deinit {
        if descriptor >= 0 { System.close(descriptor) }
        pendingSignals.deallocate()
    }

    // MARK: Any thread

    /// Queues one block of mail for the loop, with `WorkerIndex.outside` as the sender. Returns
    /// false if the queue would exceed `outsideMax`.
    package func post(_ bytes: [UInt8]) -> Bool {
        let isTaken = inbox.withLock { inbox in
            guard inbox.count + bytes.count <= Self.outsideMax else { return false }
            inbox.envelopes.append(bytes)
            inbox.count += bytes.count
            return true
        }
        if isTaken { signal(.mail) }
        return isTaken
    }

    func post(_ connection: MovingConnection) {
        arrivals.withLock { $0.append(connection) }
        signal(.connections)
    }

    /// Asks the loop for a turn. It takes no lock, so a stuck loop cannot hold up the caller.
    package func requestTurn() { signal(.turn) }

    /// Asks the loop to stop accepting and to notify its handler.
    package func requestDrain() { signal(.drain) }

    /// Tells the loop that its listeners are open.
    func requestOpen() { signal(.open) }

    /// Asks the loop to close connections whose certificates its listeners no longer accept.
    package func requestCertificateRecheck() { signal(.recheck) }

    /// Asks the loop to stop, which closes every connection.
    package func requestStop() { signal(.stop) }

    private func signal(_ signal: PendingSignals) {
        _ = apus_atomic_or_u32(pendingSignals, signal.rawValue)
        _ = wake(isUrgent: true)
    }

    /// Wakes the loop if it is asleep, or if it pauses and the cause is urgent. Returns true if
    /// that required a system call.
    @discardableResult
    func wake(isUrgent: Bool) -> Bool {
        // The caller's earlier writes must be visible before the `sleeping` flag is read.
        apus_atomic_fence()
        guard custody.isCarried else { return wakeThread(isUrgent: isUrgent) }
        mailFlags.set(Int(worker.rawValue))
        return (first ?? self).wakeThread(isUrgent: isUrgent)
    }

    private func wakeThread(isUrgent: Bool) -> Bool {
        guard apus_atomic_load_u32(sleeping) == 1, apus_atomic_exchange_u32(sleeping, 0) == 1
        else { return isUrgent && endPause() }
        System.signal(descriptor)
        return true
    }

    private func endPause() -> Bool {
        let notified = PauseState.notified.rawValue
        guard apus_atomic_load_u32(pauseState) != notified,
            apus_atomic_exchange_u32(pauseState, notified) == PauseState.pausing.rawValue
        else { return false }
        apus_futex_wake(pauseState)
        return true
    }

    // MARK: The thread that runs the loop

    var wakeDescriptor: Int32 { descriptor }

    /// Marks the loop as asleep, so that other threads wake it from now on. The loop must check for
    /// work once more before it sleeps.
    func prepareToSleep() {
        _ = apus_atomic_exchange_u32(sleeping, 1)
        // The flag must be visible before the mail rings are checked.
        apus_atomic_fence()
    }

    func endSleep() { apus_atomic_store_u32(sleeping, 0) }

    /// Forgets earlier urgent mail. The loop must look at its mail rings next.
    func expectUrgentMail() {
        _ = apus_atomic_exchange_u32(pauseState, PauseState.running.rawValue)
        apus_atomic_fence()
    }

    /// Lets urgent mail end the next `pause`. Returns whether some may have arrived already.
    func prepareToPause() -> Bool {
        let before = apus_atomic_exchange_u32(pauseState, PauseState.pausing.rawValue)
        apus_atomic_fence()
        return before == PauseState.notified.rawValue
    }

    /// May return early.
    func pause(_ nanoseconds: Int64) {
        apus_futex_wait(pauseState, PauseState.pausing.rawValue, nanoseconds)
    }

    var hasPendingSignals: Bool { apus_atomic_load_u32(pendingSignals) != 0 }

    func takePendingSignals() -> PendingSignals {
        guard hasPendingSignals else { return [] }
        return PendingSignals(rawValue: apus_atomic_exchange_u32(pendingSignals, 0))
    }

    func takeConnections() -> [MovingConnection] { arrivals.withLock { exchange(&$0, with: []) } }

    func takeMail() -> [[UInt8]] {
        inbox.withLock { inbox in
            let envelopes = inbox.envelopes
            inbox = ExternalMail()
            return envelopes
        }
    }
}
