import Base

/// The incoming TLS handshakes of one loop that have input to process and wait for CPU time.
///
/// ```
///   started:             | a | b |               served first, because they are nearly complete
///   new, of listener 0:  | c | d | e | f |       in order of arrival; the listeners alternate
///   new, of listener 1:  | g |
/// ```
/// Owned by one loop. The limits on concurrent handshakes bound `started`. Each listener has at
/// most `waitingMax` new handshakes. A connection that closes stays in its line until it reaches
/// the front or the line is compacted, so a line holds at most twice that many IDs.
package struct HandshakeQueue {
    /// The handshake whose input is to be processed next.
    package enum Step {
        case started(ConnectionID)
        case new(ConnectionID, since: Instant)
    }

    private struct Line {
        var connections: ArraySlice<ConnectionID> = []
        /// The number of `connections` that are still waiting.
        var count = 0
    }

    /// The number of IDs in `started` and all lines, including those of closed connections.
    private var entryCount = 0
    private var started: ArraySlice<ConnectionID> = []
    /// Indexed by listener.
    private var lines: [Line] = []
    /// The listener whose line is examined first.
    private var nextLine = 0
    /// When each new handshake began to wait.
    private var arrivals: [ConnectionID: Instant] = [:]
    private let waitingMax: Int
    private let orderedMax: Int

    package init(_ limits: TLSLimits) {
        waitingMax = limits.waitingMax
        orderedMax = limits.orderedStepsMax
    }

    var isEmpty: Bool { entryCount == 0 }

    /// The number of handshakes that wait to start.
    var waitingCount: Int { arrivals.count }

    func isWaitingToStart(_ connection: ConnectionID) -> Bool { arrivals[connection] != nil }

    package mutating func addStarted(_ connection: ConnectionID) {
        started.append(connection)
        entryCount += 1
    }

    /// Returns false if the listener's line is full.
    mutating func addNew(_ connection: ConnectionID, listener: Int, now: Instant) -> Bool {
        while lines.count <= listener { lines.append(Line()) }
        guard lines[listener].count < waitingMax else { return false }
        if lines[listener].connections.count >= 2 * waitingMax { compact(listener) }
        lines[listener].connections.append(connection)
        lines[listener].count += 1
        arrivals[connection] = now
        entryCount += 1
        return true
    }

    private mutating func compact(_ listener: Int) {
        let waiting = lines[listener].connections.filter(isWaitingToStart)
        entryCount -= lines[listener].connections.count - waiting.count
        lines[listener].connections = waiting[...]
    }

    /// Forgets a connection that has closed.
    mutating func remove(_ connection: ConnectionID, listener: Int) {
        if arrivals.removeValue(forKey: connection) != nil { lines[listener].count -= 1 }
    }

    /// Removes and returns the next step. A line is skipped if `canStart` rejects its first
    /// connection. The connection of a `started` step may have closed.
    package mutating func next(canStart: (ConnectionID) -> Bool) -> Step? {
        if let connection = started.count > orderedMax ? started.popLast() : started.popFirst() {
            entryCount -= 1
            return .started(connection)
        }
        for _ in lines.indices {
            let listener = nextLine
            nextLine = (nextLine + 1) % lines.count
            guard let (connection, since) = first(of: listener), canStart(connection) else {
                continue
            }
            remove(connection, listener: listener)
            dropFirst(of: listener)
            return .new(connection, since: since)
        }
        return nil
    }

    /// Drops closed connections from the front of a line, and returns the first one that waits.
    private mutating func first(of listener: Int) -> (ConnectionID, Instant)? {
        while let connection = lines[listener].connections.first {
            if let since = arrivals[connection] { return (connection, since) }
            dropFirst(of: listener)
        }
        return nil
    }

    private mutating func dropFirst(of listener: Int) {
        lines[listener].connections.removeFirst()
        entryCount -= 1
    }
}
