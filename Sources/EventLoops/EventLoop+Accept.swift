import Base
import CLinux

/// Accepts connections. The number accepted per turn is bounded, and accepting pauses after an
/// error, as when file descriptors run out.
extension EventLoop {
    /// Accepts up to `acceptsPerTurn` pending connections from a readable listener.
    func acceptAll(_ number: Int) {
        guard number < listeners.count, listeners[number].descriptor >= 0,
            !listeners[number].isPaused
        else { return }
        var peer = sockaddr_storage()
        var size: UInt32 = 0
        for _ in 0..<options.acceptsPerTurn {
            let result = System.accept(listeners[number].descriptor, peer: &peer, size: &size)
            if result == -System.again { return }
            guard result >= 0 else { return acceptFailed(number, -result) }
            take(result, listener: number, peer: PeerAddress(peer))
            if listeners[number].isPaused { return }
        }
    }

    /// Starts accepting on the loop group's listeners, unless the loop is draining.
    func openListeners() {
        guard !isDraining else { return }
        for number in listeners.indices where !listeners[number].isOpen {
            listeners[number].isOpen = true
            watchListener(number)
        }
    }

    /// Adds a listener that only this loop serves. The loop takes ownership of the listener's
    /// single descriptor. Returns the listener's number.
    package func open(_ listener: BoundListener) -> Int {
        listeners.append(listener.listener(forCopy: 0))
        let number = listeners.count - 1
        if listeners[number].isOpen { watchListener(number) }
        return number
    }

    /// Registers the listener with the poller. Pauses the listener if the kernel lacks the
    /// resources to watch it.
    func watchListener(_ number: Int) {
        let result = poller.watchListener(listeners[number].descriptor, number: number)
        if result < 0 { pause(number, for: options.acceptPause, .exhausted(errno: -result)) }
    }

    /// Stops accepting on a listener for `span`. New connections wait in the listen backlog.
    package func pauseAccepting(_ number: Int, for span: Duration) {
        guard listeners[number].descriptor >= 0, !listeners[number].isPaused else { return }
        poller.unwatch(listeners[number].descriptor)
        pause(number, for: span, .asked)
    }

    private func pause(_ number: Int, for span: Duration, _ reason: AcceptPause) {
        counters.acceptPauses += 1
        listeners[number].isPaused = true
        _ = timers.schedule(
            at: now + span, token: UInt64(number), kind: TimerKind.accept.rawValue)
        handler?.acceptPaused(listener: number, reason: reason)
    }

    /// The cause may also be a security policy or a failing network, which a retry may outlast.
    private func acceptFailed(_ number: Int, _ error: Int32) {
        guard !listeners[number].isPaused else { return }
        poller.unwatch(listeners[number].descriptor)
        pause(number, for: options.acceptPause, .exhausted(errno: error))
    }

    func resumeAccepting(_ number: Int) {
        guard listeners[number].descriptor >= 0, listeners[number].isPaused else { return }
        listeners[number].isPaused = false
        handler?.acceptResumed(listener: number)
        if !listeners[number].isPaused { watchListener(number) }
    }

    func closeListeners(where isToClose: (Listener) -> Bool = { _ in true }) {
        for number in listeners.indices
        where listeners[number].descriptor >= 0 && isToClose(listeners[number]) {
            if !listeners[number].isPaused, listeners[number].isOpen {
                poller.unwatch(listeners[number].descriptor)
            }
            System.close(listeners[number].descriptor)
            listeners[number].descriptor = -1
        }
    }

    private func take(_ descriptor: Int32, listener number: Int, peer: PeerAddress) {
        guard let index = register(descriptor, listener: number) else { return }
        beginPipeline(index, peer: peer, local: localAddress(descriptor, listener: number))
    }

    /// Creates a connection for an accepted descriptor, or closes the descriptor if the connection
    /// table is full.
    func register(_ descriptor: Int32, listener number: Int) -> Int32? {
        guard let index = table.take() else {
            counters.refused += 1
            System.close(descriptor)
            return nil
        }
        let record = table[index]
        record.pointee.descriptor = descriptor
        record.pointee.listener = UInt16(truncatingIfNeeded: number)
        record.pointee.stage = listeners[number].firstStage
        record.pointee.inputLimit = UInt32(clamping: options.inputLimit)
        guard poller.watchConnection(descriptor, table.id(of: index)) else {
            counters.refused += 1
            System.close(descriptor)
            table.release(index)
            return nil
        }
        return index
    }

    private func localAddress(_ descriptor: Int32, listener number: Int) -> PeerAddress {
        let address = listeners[number].address
        guard address.isWildcard else { return address }
        var storage = sockaddr_storage()
        var size: UInt32 = 0
        if apus_local_address(descriptor, &storage, &size) < 0 { return address }
        return PeerAddress(storage)
    }
}
