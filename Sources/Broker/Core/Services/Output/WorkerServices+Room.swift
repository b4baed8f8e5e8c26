import Base
import MQTT

/// The part of `Deliverer.verdict` that does not depend on the message. A caller may ask for it
/// first, to choose a member or to leave a message where it is.
extension WorkerServices {
    /// Whether a message with this QoS could be written now, without overtaking an older one.
    /// `__always` would not inline it, and then each call would test for every way.
    @inline(always)
    func hasRoom(for qos: QoS, by way: DeliveryWay, _ session: SessionHandle) -> Bool {
        switch way {
        case .admission, .forecast: return true
        case .live, .assigned, .lease, .queued, .queuedForGroup, .push, .direct, .stream: break
        }
        // The first packet must be CONNACK [MQTT-3.2.0-1].
        guard session.pointee.phase != .subscribing else { return false }
        return qos == .atMostOnce
            ? hasRoomForQoS0(by: way, session)
            : session.pointee.windows.hasSendQuota && hasRoomBesidesQuota(by: way, session)
    }

    @inline(always)
    private func hasRoomForQoS0(by way: DeliveryWay, _ session: SessionHandle) -> Bool {
        switch way {
        // These wait only for a bandwidth limit. A client that reads slowly loses them instead.
        case .live, .assigned, .lease: !session.pointee.mustQueueQoS0
        case .push, .stream: !session.pointee.flags.contains(.outputHeld)
        case .queued, .queuedForGroup, .direct: !session.pointee.isOutputFull
        case .admission, .forecast: true
        }
    }

    @inline(always)
    private func hasRoomBesidesQuota(by way: DeliveryWay, _ session: SessionHandle) -> Bool {
        switch way {
        case .live:
            session.pointee.windows.queue.isEmpty && !isOutputBlocked(session)
        case .assigned, .lease:
            session.pointee.windows.queue.isEmpty && !isOutputBlocked(session)
                && !session.pointee.flags.contains(.sharesFull)
                && session.pointee.stored?.hasWaiting != true
        case .queued: !isOutputBlocked(session)
        case .queuedForGroup:
            !isOutputBlocked(session) && !session.pointee.flags.contains(.sharesFull)
        // Credit bounds the output of pushes. The sequence decides the packet ID, and can be far
        // ahead of those in flight if the inbox has dropped the entries in between.
        case .push(let sequence):
            !session.pointee.flags.contains(.outputHeld)
                && session.pointee.windows.outbound.hasRoom(for: sequence)
        // The last leased packet ID is left to the groups, which pause when they have taken it.
        case .direct: !session.pointee.isOutputFull && session.pointee.freeLeasedIDs > 1
        // A page is read only while the output has room, and its size is bounded.
        case .stream: !session.pointee.flags.contains(.outputHeld)
        case .admission, .forecast: true
        }
    }
}
