import Base

/// Decides which entries of a session's queue may have been sent to its client.
///
/// Only a detach tells what a connection has sent. Without one, its send window gives a bound:
/// ```
///   window 2:   QoS 1 | QoS 2 | PUBREC | QoS 1 | QoS 2 | QoS 1 | QoS 2 | QoS 1
///               <--------------- may have been sent ---------->
/// ```
/// The leader pushes nothing beyond that bound, so it holds whatever the connection does, and it
/// never falls. QoS 1 entries do not count, because their acknowledgements may still be on the way.
///
/// An ordered group loses the QoS 2 entries within the bound, and most clients set no window. Its
/// entries, which have their `OrderedGroupMark` as a subscription ID, therefore have a limit too.
extension InboxMachine {
    /// The highest sequence that may have been sent, according to the replicated state.
    func sentThrough(_ index: Int32) -> UInt64 {
        let session = sessions[index]
        guard session.pointee.isConnected else { return session.pointee.sentThrough }
        var end = session.pointee.nextSequence
        // An entry is pushed only from memory, and no connected session pages one out.
        if version.boundsSentByWindow, let paged = session.pointee.queue?.paged {
            end = paged.first
        }
        return max(session.pointee.sentThrough, pushLimit(index, before: end) - 1)
    }

    /// The same for a query, which may use what only the leader knows: its push position.
    func pushedThrough(_ index: Int32) -> UInt64 {
        guard let pusher = pusher(of: index) else { return sentThrough(index) }
        return max(sessions[index].pointee.sentThrough, pusher.pointee.nextSequence - 1)
    }

    /// False if `pushLimit` cannot hold back an entry with this QoS.
    @inline(__always)
    func mayHoldBack(qos: UInt8, hasIDs: Bool, _ pusher: UnsafeMutablePointer<SessionConnection>)
        -> Bool
    {
        qos == 2 && (hasIDs || pusher.pointee.sendWindow < .max)
    }

    /// The first entry that the window of a connected session holds back, or else `end`.
    @inline(never)
    func pushLimit(_ index: Int32, before end: UInt64) -> UInt64 {
        let session = sessions[index]
        let window = connections[pointer: session.pointee.connection].pointee.sendWindow
        var room = window < .max ? Int(window) : .max
        var markedRoom = version.boundsSentByWindow ? InboxLimits.markedQoS2InFlightMax : .max
        guard let queue = session.pointee.queue, queue.reliableMessages > min(room, markedRoom)
        else { return end }
        for entry in queue.entries[positionPastSetAside(index, queue)...] {
            guard entry.sequence < end else { break }
            // A connection may pass a denied entry without removing it.
            guard entry.qos == 2, !entry.isRemoved, !entry.isReleased, !entry.isDenied else {
                continue
            }
            room -= 1
            if entry.hasIDs { markedRoom -= 1 }
            if room < 0 || markedRoom < 0 { return entry.sequence }
        }
        return end
    }

    /// Records that entries up to `sequence` may have been sent to the client; see
    /// `SessionQueue.keep`.
    func recordSent(_ index: Int32, through sequence: UInt64) {
        let session = sessions[index]
        session.pointee.sentThrough = max(
            session.pointee.sentThrough, min(sequence, session.pointee.nextSequence - 1))
        session.pointee.queue?.keep(through: session.pointee.sentThrough)
    }
}
