import Base
import NodeAPI

/// The admin client of a rig. It passes requests directly to a worker and reads the responses from
/// that worker's port.
package final class RigAdminClient {
    package typealias Call<Value> = (any NodeAPI.NodeControl, @escaping Responder<Value>) -> Void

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

    /// Submits a call. Its response is `done` or a refusal, and `value` finds its value.
    @discardableResult
    package func post<Value>(to worker: Int, _ body: @escaping Call<Value>) -> UInt64 {
        let (ticket, rigWorker) = (nextTicket, rig.rigWorkers[worker])
        nextTicket += 1
        rig.beginTurn(worker)
        rigWorker.port.call = { [weak port = rigWorker.port] node in
            body(node) { result in
                let response = result.failure.map(AdminResponse.refused) ?? .done
                let value: Any? = if case .success(let value) = result { value } else { nil }
                port?.adminResponses.append((ticket, response.encoded, value))
            }
        }
        NodeRequest.mail(forCall: ticket).withUnsafeBytes { rigWorker.worker.receiveOutside($0) }
        return ticket
    }

    /// The value of a call, if it has succeeded.
    package func value(_ ticket: UInt64, by worker: Int) -> Any? {
        rig.rigWorkers[worker].port.adminResponses.last { $0.ticket == ticket }?.value
    }

    /// The health of a worker, which it reports at once.
    package func health(of worker: Int) -> WorkerHealth? {
        value(post(to: worker) { $0.health($1) }, by: worker) as? WorkerHealth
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
        wait(for: post(request, to: worker, at: asked), while: clients)
    }

    /// Like `ask`, for a call. Returns `done` or a refusal.
    package func call<Value>(worker: Int = 0, _ body: @escaping Call<Value>) -> AdminResponse? {
        wait(for: post(to: worker, body))
    }

    /// Like `call`, but returns the value. Returns nil after a failure.
    package func fetch<Value>(worker: Int = 0, _ body: @escaping Call<Value>) -> Value? {
        let ticket = post(to: worker, body)
        return wait(for: ticket).flatMap { _ in value(ticket, by: worker) as? Value }
    }

    private func wait(for ticket: UInt64, while clients: [RigClient] = []) -> AdminResponse? {
        let isAnswered = rig.run {
            for client in clients { client.receive() }
            return !self.responses(ticket).isEmpty
        }
        return isAnswered ? responses(ticket).first : nil
    }

    /// Reads all pages of the session list, first from the ranges and then from the first node's
    /// workers.
    package func sessions(_ list: AdminList) -> [AdminSession] {
        let stored = Self.pages(of: list) { list in fetch { $0.storedSessions(list, $1) } }
        return stored
            + Self.pages(of: list) { list in
                let worker = AdminWorkerCursor(list.cursor).map { Int($0.worker.rawValue) } ?? 0
                return ask(.connectedSessions(list), worker: worker)?.sessionPage
            }
    }

    static func pages(of list: AdminList, _ read: (AdminList) -> AdminSessionPage?)
        -> [AdminSession]
    {
        var list = list
        var found: [AdminSession] = []
        for _ in 0..<1_000 {
            guard let page = read(list) else { return found }
            found += page.sessions
            if page.cursor.isEmpty { return found }
            list.cursor = page.cursor
        }
        return found
    }
}

extension AdminResponse {
    var sessionPage: AdminSessionPage? {
        if case .sessionPage(let page) = self { page } else { nil }
    }
}
