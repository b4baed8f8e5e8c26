import Base
import MQTT
import NodeAPI

extension MoveRank {
    /// Returns nil if the connection must stay, at least for now.
    init?(_ session: SessionHandle, isEssential: () -> Bool) {
        guard session.pointee.phase == .live else { return nil }
        let flags = session.pointee.flags
        // The next connection would get another client ID, and so could not cancel the will.
        if flags.contains(.hasAssignedID), flags.contains(.hasWill) { return nil }
        let safe: MoveRank = session.pointee.windows.version == .v5 ? .directed : .undirected
        if flags.contains(.outlastsMove) {
            // A client that has asked for a clean start may do so again, and end its session.
            self = flags.contains(.cleanStart) ? .atRisk : safe
            return
        }
        // These messages have been acknowledged to their publishers.
        guard session.pointee.windows.queue.isEmpty, session.pointee.windows.openCount == 0,
            session.pointee.stored?.isIdle != false, !session.pointee.isOutputFull
        else { return nil }
        let subscribes = session.pointee.windows.isStored || !session.pointee.filters.isEmpty
        if subscribes, isEssential() { return nil }
        let publishes =
            session.pointee.pause.isPaused
            || session.pointee.windows.inbound.unacknowledgedCount > 0
        self = subscribes || publishes || session.pointee.cold?.share != nil ? .atRisk : safe
    }
}
