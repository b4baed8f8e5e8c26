import Policy
import TestKit
import Testing

/// Triggers, through client actions, every kind of event that a single node can report.
///
/// Events about files, sockets and the process itself are covered by the tests of the program, the
/// listeners and overload.
@Suite("Events")
struct EventTests {
    @Test("connections that get no session report their events", arguments: EventRow.channels)
    func channels(row: EventRow) throws { try row.check(seed: 31) }

    @Test("disconnects report their events", arguments: EventRow.disconnects)
    func disconnects(row: EventRow) throws { try row.check(seed: 32) }

    @Test("packets and inbound messages report their events", arguments: EventRow.publishes)
    func publishes(row: EventRow) throws { try row.check(seed: 33) }

    @Test("outbound messages report their events", arguments: EventRow.pushes)
    func pushes(row: EventRow) throws { try row.check(seed: 34) }

    @Test("routes and sessions report their events", arguments: EventRow.sessions)
    func sessions(row: EventRow) throws { try row.check(seed: 35) }

    @Test("without debug mode, per-message events are counted but no records are built")
    func countsOnly() throws {
        let stage = try RigStage(seed: 36, settings: ["DebugModeEnabled": "false"])
        let client = stage.client("client")
        #expect(stage.subscribe(client, "a") == [.grantedQoS2])
        for qos in [0, 1, 2] as [UInt8] {
            stage.publish(client, "a", "\(qos)", qos: .init(rawValue: qos) ?? .atMostOnce)
        }
        stage.settle([client]) { client.received.count == 3 }
        stage.pass([client])
        let counted: [EventKind: Int] = [
            .qos0Pushed: 1, .qos1Pushed: 1, .qos2Pushed: 1, .pubAcked: 1, .pubReced: 1,
            .qos1Confirmed: 1, .qos2Received: 1, .qos2Confirmed: 1, .disted: 3, .delivered: 3,
        ]
        for (kind, count) in counted {
            #expect(stage.counted(kind) == count, "\(kind)")
            #expect(stage.count(kind) == 0, "\(kind)")
        }
    }
}
