import Base
import MQTT
import NodeSetup
import Policy
import Simulation
import Testing

/// A test case for one kind of event: the client actions that trigger it and the event's expected
/// fields.
struct EventRow: CustomTestStringConvertible, Sendable {
    let testDescription: String
    var settings: [String: String] = [:]
    /// The contents of an access rule file. If nil, everything is allowed.
    var rules: String?
    var change: @Sendable (inout RigOptions) -> Void = { _ in }
    /// The client ID that the event must name. Nil if the event concerns no client or the client is
    /// not known.
    var clientID: String? = "client"
    var tenant = TenantName.standard.text
    /// Matches the expected event, either exactly or with a predicate for fields that vary.
    let expects: @Sendable (Event) -> Bool
    let kind: EventKind
    let play: @Sendable (RigStage) throws -> Void

    init(
        _ title: String, _ event: Event, clientID: String? = "client",
        settings: [String: String] = [:], rules: String? = nil,
        change: @escaping @Sendable (inout RigOptions) -> Void = { _ in },
        play: @escaping @Sendable (RigStage) throws -> Void
    ) {
        self.init(
            title, event.kind, clientID: clientID, settings: settings, rules: rules,
            change: change, expects: { $0 == event }, play: play)
    }

    init(
        _ title: String, _ kind: EventKind, clientID: String? = "client",
        settings: [String: String] = [:], rules: String? = nil,
        change: @escaping @Sendable (inout RigOptions) -> Void = { _ in },
        expects: @escaping @Sendable (Event) -> Bool,
        play: @escaping @Sendable (RigStage) throws -> Void
    ) {
        testDescription = title
        self.kind = kind
        self.clientID = clientID
        self.settings = settings
        self.rules = rules
        self.change = change
        self.expects = expects
        self.play = play
    }

    /// Runs the case with the tenant in debug mode, and checks that the event is reported and
    /// counted.
    func check(seed: UInt64) throws {
        let authoriser = try rules.map { FileAuthoriser(try RigStage.table($0)) }
        let stage = try RigStage(
            authoriser, seed: seed,
            settings: settings.merging(["DebugModeEnabled": "true"]) { own, _ in own },
            change: change)
        try play(stage)
        _ = stage.rig.run(4_000) { stage.rig.events.contains { $0.event.kind == kind } }
        let same = stage.rig.events.filter { $0.event.kind == kind }
        let found = same.filter { expects($0.event) }
        #expect(!found.isEmpty, "\(kind.name): \(same.map(\.logLine))")
        if let clientID {
            #expect(
                found.contains { $0.subject?.clientID == clientID }, "\(found.map(\.logLine))")
        }
        let isOfNode = kind.row.group == .node && kind != .settingsChanged
        #expect(found.allSatisfy { $0.tenant == (isOfNode ? "" : tenant) })
        #expect(stage.counted(kind) >= found.count)
        #expect(found.allSatisfy { $0.milliseconds >= 1_700_000_000_000 })
    }
}

extension RigStage {
    /// Returns the count of `kind` events for the default tenant, summed over all workers.
    func counted(_ kind: EventKind) -> Int {
        rig.rigWorkers.reduce(0) { sum, rigWorker in
            sum + Int(rigWorker.worker.eventTotals.value(kind, of: .standard))
        }
    }

    /// Opens a new connection and sends raw bytes on it.
    func raw(_ bytes: [UInt8], then: (Rig.Link) -> Void = { _ in }) throws {
        let link = try #require(rig.connect(to: 0))
        rig.send(link, bytes)
        rig.step()
        rig.step()
        then(link)
    }

    func run(_ clients: [RigClient], until kind: EventKind) {
        _ = rig.run(4_000) {
            for client in clients { client.receive() }
            return rig.events.contains { $0.event.kind == kind }
        }
    }

    /// Publishes and waits for the acknowledgement.
    func publish(
        _ client: RigClient, _ topic: String, _ payload: String, qos: QoS = .atLeastOnce,
        retain: Bool = false
    ) {
        client.publish(topic, payload, qos: qos, retain: retain)
        settle([client]) { client.sending.isEmpty }
    }
}

/// An authenticator that delegates to a closure.
struct ClosureAuthenticator: Authenticator {
    let response: @Sendable (AuthenticationRequest) -> AuthenticationResult

    func authenticate(
        _ request: AuthenticationRequest, _ completion: @escaping AuthenticationCompletion
    ) -> AuthenticationResult? { response(request) }
}

/// An authentication exchange that never ends.
struct EndlessExchange: AuthenticationExchange {
    func receive(
        _ data: [UInt8], _ completion: @escaping AuthenticationCompletion
    ) -> AuthenticationResult? { .challenge(data: data, self) }
}
