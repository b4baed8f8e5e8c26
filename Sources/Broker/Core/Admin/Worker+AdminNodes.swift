import Base
import KV

/// Requests of other nodes that are carried out here, and who waits for the answers.
///
/// They get tickets of their own, which no `AdminGateway` gives out.
struct RemoteRequestTable {
    struct Requester {
        var address: WorkerAddress
        /// The ticket under which it asked.
        var ticket: UInt64
    }

    private static let mark: UInt64 = 1 << 63
    private var open: [UInt64: Requester] = [:]
    private var lastTicket = mark

    /// Nil if too many wait already.
    mutating func add(_ requester: Requester) -> UInt64? {
        guard open.count < NodeRequestLimits.openMax else { return nil }
        lastTicket = (lastTicket &+ 1) | Self.mark
        open[lastTicket] = requester
        return lastTicket
    }

    mutating func take(_ ticket: UInt64) -> Requester? {
        ticket & Self.mark == 0 ? nil : open.removeValue(forKey: ticket)
    }
}

/// A request that another node is to answer.
struct PassedRequest {
    var node: NodeID
    var at: Instant
}

/// What is asked of another node: a worker of this one passes the letter on, and the answer back.
///
/// ```
///  doorRequest:  the letter
///  doorAnswer:   ticket u64 | answer
/// ```
/// If the other node's process ends, its answer is that what was asked for has gone.
extension Worker {
    func passOn(_ bytes: UnsafeRawBufferPointer, _ letter: NodeRequest.Letter) {
        let node = letter.address.node
        guard node != address.node, host.nodeRegistry[node]?.isOver == false, !isLost(node) else {
            return sendAdminResponse(letter.ticket, .refused(.moved))
        }
        if passedOn.count >= NodeRequestLimits.openMax { forgetPassedOn() }
        guard passedOn.count < NodeRequestLimits.openMax else {
            return sendAdminResponse(letter.ticket, .refused(.busy))
        }
        passedOn[letter.ticket] = PassedRequest(node: node, at: now)
        sendBuffer.send(.adminRequest, to: letter.address) { $0.append(bytes) }
    }

    /// An answer may be lost with a link: whoever asked has given up by now.
    private func forgetPassedOn() {
        let now = now
        passedOn = passedOn.filter { $0.value.at + NodeRequestLimits.responseWithin > now }
    }

    /// A node's process has ended, with what it was asked.
    func sendAdminResponses(of node: NodeID) {
        // In the order of asking.
        for ticket in passedOn.filter({ $0.value.node == node }).keys.sorted() {
            passedOn[ticket] = nil
            sendAdminResponse(ticket, .refused(.moved))
        }
    }

    func receiveAdminRequest(_ body: RawSpan, from sender: WorkerAddress) {
        guard let letter = NodeRequest.decode(letter: body) else {
            metrics.damagedFrames &+= 1
            return
        }
        metrics.adminRequests &+= 1
        let requester = RemoteRequestTable.Requester(address: sender, ticket: letter.ticket)
        guard let request = letter.request, letter.address == address else {
            return sendResponse(.refused(.malformed), to: requester)
        }
        guard let ticket = remoteRequests.add(requester) else {
            return sendResponse(.refused(.busy), to: requester)
        }
        carryOut(request, ticket)
    }

    func sendResponse(_ response: AdminResponse, to requester: RemoteRequestTable.Requester) {
        let bytes = response.encoded
        sendBuffer.send(.adminResponse, to: requester.address) {
            $0.append(bigEndian: requester.ticket)
            $0.append(bytes)
        }
    }

    func receiveAdminResponse(_ body: RawSpan) {
        var reader = ByteReader(body)
        guard let ticket = try? reader.readUInt64(body) else {
            metrics.damagedFrames &+= 1
            return
        }
        guard passedOn.removeValue(forKey: ticket) != nil else { return }
        port.sendAdminResponse(ticket, body.withUnsafeBytes { [UInt8]($0[reader.offset...]) })
    }
}
