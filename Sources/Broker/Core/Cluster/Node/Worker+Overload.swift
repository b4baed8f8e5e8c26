import Base
import KV
import MQTT
import Policy

extension Worker {
    /// Compares the nodes' disks with the current voters of the ranges. One worker of a node calls
    /// it about once a second.
    package func reviewQuorumDisks() {
        let ranges = client.map.all.filter(\.id.store.holdsMessages)
        services.options.peerDirectory.follow(voters: ranges.map(\.voters), on: address.node)
        services.options.peerDirectory.reportDisks(to: services.nodeLoad)
        services.nodeLoad.reviewReserve(limits)
        reviewUsageCorrections(of: ranges)
    }

    /// Called while `isShedding`. Returns true if the PUBLISH was dropped or rejected.
    func shed(
        _ packet: PublishPacket, _ topic: UnsafeRawBufferPointer, _ session: SessionHandle
    ) -> Bool {
        if packet.qos == .atMostOnce, services.overload.isLate(at: now) {
            dropIncoming(.loopLate, packet, Self.name(topic), session)
            return true
        }
        switch services.memoryVerdict(session.pointee.tenant).pressure {
        case .none: return false
        case .high:
            services.slow(session)
            return false
        case .over:
            services.slow(session)
            refuseForMemory(packet, topic, session)
            return true
        }
    }

    private static func name(_ topic: UnsafeRawBufferPointer) -> String {
        String(decoding: UnsafeRawBufferPointer(rebasing: topic[2...]), as: UTF8.self)
    }

    private func refuseForMemory(
        _ packet: PublishPacket, _ topic: UnsafeRawBufferPointer, _ session: SessionHandle
    ) {
        dropIncoming(.memoryPressure, packet, Self.name(topic), session)
        if packet.qos == .atMostOnce { return }
        guard session.pointee.windows.version == .v5 else {
            closeConnection(
                session, .disconnect(.serverBusy(reason: EventCause.shortOfMemory.text)),
                because: .shortOfMemory)
            return
        }
        guard let serial = openPublish(packet, session) else { return }
        completePublish(serial, .implementationSpecificError, session)
    }
}
