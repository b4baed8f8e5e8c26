import Base
import Broker
import NodeAPI
import Policy
import Testing

@Suite("The history of refused connections")
struct RefusalHistoryTests {
    private static func refuse(
        _ history: inout RefusalHistory, _ client: String, in tenant: String, isEvident: Bool
    ) {
        var attempt = RefusalHistory.Attempt(
            PeerName(address: nil, port: 0, listener: "tcp", tenant: TenantName(tenant)))
        (attempt.clientID, attempt.isTenantEvident) = (Array(client.utf8), isEvident)
        history.add(attempt, .channel(.unauthenticatedClient), because: nil, at: .zero)
    }

    @Test("a tenant keeps its entries while another tenant and invented ones fill the table")
    func divided() {
        var history = RefusalHistory()
        for name in ["a", "b", "b"] { Self.refuse(&history, name, in: "default", isEvident: true) }
        for number in 0..<2 * DiagnosticLimits.refusalEntriesMax {
            Self.refuse(&history, "c\(number)", in: "noisy", isEvident: true)
            Self.refuse(&history, "c", in: "invented\(number)", isEvident: false)
        }
        Self.refuse(&history, "stranger", in: "default", isEvident: false)
        let found = history.refusals(HistoryQuery(tenant: .standard)) { _ in .standard }
        #expect(found.map { "\($0.clientID) \($0.count)" } == ["b 2", "a 1"])
        #expect(history.count <= DiagnosticLimits.refusalEntriesMax)
    }
}
