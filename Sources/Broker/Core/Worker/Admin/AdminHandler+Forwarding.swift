import Base
import NodeAPI

/// Forwards admin requests that are addressed to another node, and relays the responses.
///
/// ```
///   request:   the envelope
///   response:  ticket u64 | response
/// ```
/// If the other node's process stops, its pending requests fail with `moved`.
extension AdminHandler {
    func passOn(_ bytes: UnsafeRawBufferPointer, _ envelope: NodeRequest.Envelope) {
        let node = envelope.address.node
        guard node != services.address.node, services.host.nodeRegistry[node]?.isOver == false,
            !services.cluster.isLost(node)
        else {
            return respond(envelope.ticket, .refused(.moved))
        }
        guard forwarded.add(envelope.ticket, to: node, now: services.now) else {
            return respond(envelope.ticket, .refused(.busy))
        }
        services.sendBuffer.send(.adminRequest, to: envelope.address) { $0.append(bytes) }
    }

    /// Fails the requests that were forwarded to a node whose process has stopped.
    func peerLost(_ node: NodeID) {
        for ticket in forwarded.removeAll(to: node) {
            respond(ticket, .refused(.moved))
        }
    }

    func receiveRequest(_ body: RawSpan, from sender: WorkerAddress) {
        guard let envelope = NodeRequest.decode(envelope: body) else {
            services.metrics[.damagedFrames] &+= 1
            return
        }
        services.metrics[.adminRequests] &+= 1
        let requester = RemoteRequestTable.Requester(address: sender, ticket: envelope.ticket)
        guard let request = envelope.request, envelope.address == services.address else {
            return sendResponse(.refused(.malformed), to: requester)
        }
        guard let ticket = remoteRequests.add(requester) else {
            return sendResponse(.refused(.busy), to: requester)
        }
        carryOut(request, ticket)
    }

    func sendResponse(_ response: AdminResponse, to requester: RemoteRequestTable.Requester) {
        send(response.encoded, to: requester)
    }

    private func send(_ bytes: [UInt8], to requester: RemoteRequestTable.Requester) {
        services.sendBuffer.send(.adminResponse, to: requester.address) {
            $0.append(bigEndian: requester.ticket)
            $0.append(bytes)
        }
    }

    func receiveResponse(_ body: RawSpan) {
        var reader = ByteReader(body)
        guard let ticket = try? reader.readUInt64(body) else {
            services.metrics[.damagedFrames] &+= 1
            return
        }
        guard forwarded.remove(ticket) else { return }
        let bytes = body.withUnsafeBytes { [UInt8]($0[reader.offset...]) }
        // Another node may have sent the request that this worker has passed on.
        if let requester = remoteRequests.take(ticket) { return send(bytes, to: requester) }
        services.port.sendAdminResponse(ticket, bytes)
    }
}
