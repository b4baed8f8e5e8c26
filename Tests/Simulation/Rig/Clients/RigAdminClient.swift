import Base
import NodeAPI

/// The admin client of a rig. It passes requests directly to a worker and reads the responses from
/// that worker's port.
package final class RigAdminClient {
    private let rig: Rig
    private var nextTicket: UInt64 = 1

    package init(_ rig: Rig) { self.rig = rig }

    /// Submits a request to `worker`, either directly or through the worker `asked`, which forwards
    /// it. Returns the ticket with which `responses` finds the response.
    package func post(
        _ request: NodeRequest, to worker: Int, at asked: Int? = nil,
        series: PublishSeries = .shared
    ) -> UInt64 {
        let ticket = series.ticket(number: nextTicket)
        nextTicket += 1
        let rigWorker = rig.rigWorkers[asked ?? worker]
        rig.beginTurn(asked ?? worker)
        let envelope = request.envelope(ticket: ticket, to: rig.rigWorkers[worker].worker.address)
        envelope.withUnsafeBytes { rigWorker.worker.receiveOutside($0) }
        return ticket
    }

    /// All responses with this ticket. There must be exactly one.
    package func responses(_ ticket: UInt64) -> [AdminResponse] {
        rig.rigWorkers.flatMap { $0.port.adminResponses.filter { $0.ticket == ticket } }
            .compactMap { AdminResponse.decode($0.response) }
    }

    /// The worker's response, or nil if it has not responded yet.
    package func respond(_ ticket: UInt64, by worker: Int) -> AdminResponse? {
        rig.rigWorkers[worker].port.adminResponses.last { $0.ticket == ticket }
            .flatMap { AdminResponse.decode($0.response) }
    }

    /// Submits a request and runs the rig until the response arrives. Returns nil on timeout.
    package func ask(
        _ request: NodeRequest, worker: Int = 0, at asked: Int? = nil,
        while clients: [RigClient] = []
    ) -> AdminResponse? {
        let ticket = post(request, to: worker, at: asked)
        let isAnswered = rig.run {
            for client in clients { client.receive() }
            return !self.responses(ticket).isEmpty
        }
        return isAnswered ? responses(ticket).first : nil
    }

    /// Reads all pages of the session list, first from the ranges and then from the first node's
    /// workers.
    package func sessions(_ list: AdminList) -> [AdminSession] {
        pages(of: list) { (.storedSessions($0), WorkerIndex(0)) }
            + pages(of: list) {
                (.connectedSessions($0), AdminWorkerCursor($0.cursor)?.worker ?? WorkerIndex(0))
            }
    }

    private func pages(
        of list: AdminList, _ request: (AdminList) -> (NodeRequest, WorkerIndex)
    ) -> [AdminSession] {
        var list = list
        var found: [AdminSession] = []
        for _ in 0..<1_000 {
            let (query, worker) = request(list)
            guard case .sessionPage(let page) = ask(query, worker: Int(worker.rawValue)) else {
                return found
            }
            found += page.sessions
            if page.cursor.isEmpty { return found }
            list.cursor = page.cursor
        }
        return found
    }
}
