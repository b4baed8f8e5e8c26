/// Applies a clean member's `MemberWindow` to the messages that are assigned to it.
extension WorkerServices {
    @inline(__always)
    func hasRoomInWindow(_ session: SessionHandle) -> Bool { limitToWindow(1, session) > 0 }

    /// How many of `count` further messages fit into the window.
    @inline(__always)
    func limitToWindow(_ count: Int, _ session: SessionHandle) -> Int {
        let open = session.pointee.windows.outbound.inFlight
        // On a full disk, the group's queue would refuse the others.
        guard open &+ count > WorkerLimits.groupCreditMessages, !nodeLoad.isDiskFull,
            let size = session.pointee.cold?.share?.window.size(session)
        else { return count }
        return min(count, size - open)
    }
}
