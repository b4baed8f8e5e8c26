import ApusKit
import Foundation
import Synchronization
import TestKit
import Testing

@Suite("Extension points")
struct ExtensionTests {
    /// Responds later. Knows every user but "stranger".
    struct Directory: Authenticator {
        func authenticate(
            _ request: AuthenticationRequest, _ completion: @escaping AuthenticationCompletion
        ) -> AuthenticationResult? {
            guard let user = request.username, user != "stranger" else { return .notMine }
            Thread.detachNewThread {
                completion(.accepted(Principal(tenant: .standard, user: user)))
            }
            return nil
        }
    }

    /// Denies publishing to "private", and everything once `epoch` has increased.
    final class Gate: Authoriser {
        let changes = Atomic<UInt64>(0)
        var epoch: UInt64 { changes.load(ordering: .acquiring) }

        func permissions(for client: ClientIdentity) -> Permissions { .ask }

        func judge(
            _ action: AccessAction, of client: ClientIdentity,
            _ completion: @escaping AccessCompletion
        ) -> AccessVerdict? {
            let isDenied = epoch > 0 || action == .publish(topic: "private", qos: 1, retain: false)
            Thread.detachNewThread {
                completion(isDenied ? .denied(reason: "no") : .allowed(needsDeliveryCheck: false))
            }
            return nil
        }
    }

    /// Records what the node passes to a sink and to a split policy.
    final class Recorder: EventSink, SplitPolicy {
        let wanted = EventMask.all
        let connected = Mutex<[String]>([])
        let wasAsked = Atomic(false)

        func receive(_ records: [EventRecord]) {
            let clients = records.filter { $0.event.kind == .clientConnected }
            connected.withLock { $0 += clients.compactMap { $0.subject?.clientID } }
        }

        func decide(_ range: RangeStatistics) -> SplitDecision {
            wasAsked.store(true, ordering: .relaxed)
            return .keep
        }
    }

    struct NoConnections: Throttler {
        func hasResource(_ resource: ResourceType, amount: Int, tenant: TenantName) -> Bool {
            resource != .totalConnections
        }
    }

    @Test("a custom authenticator replaces anonymous access, and bans still apply")
    func authenticator() async throws {
        let directory = try TemporaryDirectory()
        let bans = try directory.write("client banned\nuser mallory\n", to: "bans")
        var configuration = ApusNode.Configuration.forTests(["authentication.banFile": bans])
        configuration.authenticator = Directory()
        try await withNode(configuration) { node in
            let codes = try [
                TestClient(node), TestClient(node, user: "stranger"),
                TestClient(node, id: "banned"), TestClient(node, id: "m", user: "mallory"),
            ].map(\.code)
            #expect(codes[0] == 0)
            #expect(codes[1] >= 0x80)
            #expect(codes[2...] == [0x8A, 0x87])
        }
        withExtendedLifetime(directory) {}
    }

    @Test("authentication.order is an error together with a custom authenticator")
    func conflictingOrder() async {
        var configuration = ApusNode.Configuration.forTests(["authentication.order": "anonymous"])
        configuration.authenticator = Directory()
        await #expect(throws: ApusNode.Failure.self) { try await ApusNode.start(configuration) }
    }

    @Test("an action needs the consent of the rules and of the authoriser, which can withdraw it")
    func authoriser() async throws {
        let directory = try TemporaryDirectory()
        let rules = try directory.write("default allow\ndeny publish secret\n", to: "rules")
        var configuration = ApusNode.Configuration.forTests(["authorisation.file": rules])
        let gate = Gate()
        configuration.authoriser = gate
        try await withNode(configuration) { node in
            let client = try TestClient(node)
            #expect(try ["open", "secret", "private"].map(client.publish) == [0x10, 0x87, 0x87])
            gate.changes.store(1, ordering: .releasing)
            node.permissionsDidChange()
            #expect(try client.receive(0xE0).first == 0x87)
        }
        withExtendedLifetime(directory) {}
    }

    @Test("a throttler can refuse connections")
    func throttler() async throws {
        var configuration = ApusNode.Configuration.forTests()
        configuration.throttler = NoConnections()
        try await withNode(configuration) { node in
            let client = try TestClient(node)
            #expect(client.code == 0x97)
        }
    }

    @Test("a sink receives events, and a split policy is asked")
    func sinkAndPolicy() async throws {
        let recorder = Recorder()
        var configuration = ApusNode.Configuration.forTests()
        configuration.eventSinks = [recorder]
        configuration.splitPolicy = recorder
        try await withNode(configuration) { node in
            let client = try TestClient(node, id: "pump-7")
            #expect(Patience.waits { recorder.connected.withLock { $0 == ["pump-7"] } })
            let isAsked = try Patience.waits {
                _ = try client.subscribe("a")
                return recorder.wasAsked.load(ordering: .relaxed)
            }
            #expect(isAsked)
        }
    }
}
