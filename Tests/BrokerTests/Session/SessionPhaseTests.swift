import Broker
import Testing

@Suite("The life cycle of a connection")
struct SessionPhaseTests {
    private func phase(after events: [SessionPhase.Event]) -> SessionPhase? {
        events.reduce(SessionPhase?.some(.awaitsConnect)) { $0?.next(on: $1) }
    }

    @Test("a connection becomes live with or without an attach, also after a repeated claim")
    func becomesLive() {
        #expect(phase(after: [.connectReceived, .claimSent, .connectAccepted]) == .live)
        #expect(
            phase(after: [
                .connectReceived, .claimSent, .claimSent, .attachProposed, .connectAccepted,
            ]) == .live)
    }

    @Test("a connection cannot become live before it has claimed its client ID")
    func needsClaim() {
        #expect(phase(after: [.connectAccepted]) == nil)
        #expect(phase(after: [.connectReceived, .connectAccepted]) == nil)
        #expect(phase(after: [.connectReceived, .attachProposed]) == nil)
    }

    @Test("every phase can close, and nothing follows the close")
    func closesOnce() {
        for phase in SessionPhase.allCases where phase != .closing {
            #expect(phase.next(on: .closed) == .closing)
        }
        for event in SessionPhase.Event.allCases {
            #expect(SessionPhase.closing.next(on: event) == nil)
        }
    }
}
