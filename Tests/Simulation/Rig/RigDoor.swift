import Base
import Broker

/// The query door of a rig: letters go straight to a worker, answers are read from its port.
package final class RigDoor {
    private let rig: Rig
    private var nextTicket: UInt64 = 1

    package init(_ rig: Rig) { self.rig = rig }

    /// Hands a request over, to its worker or to another that passes it on; its answer is found
    /// with `answers`.
    package func post(_ request: DoorRequest, to worker: Int, at asked: Int? = nil) -> UInt64 {
        let ticket = nextTicket
        nextTicket += 1
        let place = rig.places[asked ?? worker]
        rig.beginTurn(asked ?? worker)
        let letter = request.letter(ticket: ticket, to: rig.places[worker].worker.place)
        letter.withUnsafeBytes { place.worker.receiveOutside($0) }
        return ticket
    }

    /// Every answer with this ticket: there must be one.
    package func answers(_ ticket: UInt64) -> [DoorAnswer] {
        rig.places.flatMap { $0.port.doorAnswers.filter { $0.ticket == ticket } }
            .compactMap { DoorAnswer.decode($0.answer) }
    }

    /// What a worker has answered; nil if nothing yet.
    package func answer(_ ticket: UInt64, by worker: Int) -> DoorAnswer? {
        rig.places[worker].port.doorAnswers.last { $0.ticket == ticket }
            .flatMap { DoorAnswer.decode($0.answer) }
    }

    /// Asks and waits; nil if no answer comes.
    package func ask(
        _ request: DoorRequest, worker: Int = 0, at asked: Int? = nil,
        while clients: [RigClient] = []
    ) -> DoorAnswer? {
        let ticket = post(request, to: worker, at: asked)
        let isAnswered = rig.run {
            for client in clients { client.receive() }
            return !self.answers(ticket).isEmpty
        }
        return isAnswered ? answers(ticket).first : nil
    }

    /// All pages of a list: of the ranges, then of the first node's workers.
    package func sessions(_ list: DoorList) -> [DoorSession] {
        pages(of: list) { (.storedSessions($0), WorkerIndex(0)) }
            + pages(of: list) {
                (.connectedSessions($0), DoorWorkerCursor($0.cursor)?.worker ?? WorkerIndex(0))
            }
    }

    private func pages(
        of list: DoorList, _ request: (DoorList) -> (DoorRequest, WorkerIndex)
    ) -> [DoorSession] {
        var list = list
        var found: [DoorSession] = []
        for _ in 0..<1_000 {
            let (question, worker) = request(list)
            guard case .sessionPage(let page) = ask(question, worker: Int(worker.rawValue)) else {
                return found
            }
            found += page.sessions
            if page.cursor.isEmpty { return found }
            list.cursor = page.cursor
        }
        return found
    }
}
