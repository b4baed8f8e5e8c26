import Base
import Broker
import MQTT
import NodeSetup
import Policy
import Simulation
import Testing

/// Tests access rules that change while sessions are connected.
@Suite("Access rule changes")
struct RuleChangeTests {
    private static let open = "default allow\n"
    private static let closed = """
        deny publish,subscribe closed/#
        default allow
        """
    private static let banning = "deny connect user=banned\ndefault allow\n"

    @Test("[refusal D07] only clients that may no longer connect are disconnected")
    func connectWithdrawn() throws {
        let authoriser = FileAuthoriser(try RigStage.table(Self.open))
        let access = try RigStage(authoriser)
        let newer = access.client("newer", to: 0, user: "banned")
        let older = access.client("older", to: 1, user: "banned", version: .v311)
        let other = access.client("other", to: 2, user: "free")
        let all = [newer, older, other]
        authoriser.reload(try RigStage.table("deny connect user=banned\ndefault allow\n"))
        access.settle(all) { newer.link == nil && older.link == nil }
        #expect(newer.disconnect?.reasonCode == .notAuthorized)
        #expect(older.disconnect == nil)
        #expect(other.isConnected)
        #expect(access.count(.kicked) == 2)
        access.connect(newer, user: "banned")
        access.settle(all) { newer.connack != nil }
        #expect(newer.connack?.reasonCode == .notAuthorized)
    }

    @Test("every session of a worker is re-authorized, however many turns it takes")
    func manySessions() throws {
        let authoriser = FileAuthoriser(try RigStage.table(Self.open))
        let access = try RigStage(authoriser, workers: 1)
        let clients = (0..<WorkerLimits.reauthorizedPerTurn + 88).map { number in
            let client = RigClient(access.rig, "client-\(number)")
            access.connect(client, user: number % 2 == 0 ? "even" : "odd")
            return client
        }
        access.settle(clients) { clients.allSatisfy(\.isConnected) }
        authoriser.reload(try RigStage.table("deny connect user=even\ndefault allow\n"))
        // The last client publishes before it has been re-authorized.
        let last = clients[clients.count - 1]
        last.publish("a", "last", qos: .atLeastOnce)
        access.settle(clients) {
            clients.enumerated().allSatisfy { ($0.offset % 2 == 0) == ($0.element.link == nil) }
        }
        access.settle(clients) { last.acknowledged["last"] == .noMatchingSubscribers }
        access.pass(clients, turns: 3)
        #expect(clients.count(where: \.isConnected) == clients.count / 2)
    }

    @Test("the scan reaches every session although the rules change in every turn")
    func steadyChanges() throws {
        let authoriser = FileAuthoriser(try RigStage.table(Self.open))
        let access = try RigStage(authoriser, workers: 1)
        let clients = (0..<WorkerLimits.reauthorizedPerTurn + 88).map { number in
            let client = RigClient(access.rig, "client-\(number)")
            access.connect(client, user: "user\(number)")
            return client
        }
        access.settle(clients) { clients.allSatisfy(\.isConnected) }
        let (first, last) = (clients[0], clients[clients.count - 1])
        let rules = "deny connect user=user\(clients.count - 1)\n" + Self.open
        for _ in 0..<10 {
            authoriser.reload(try RigStage.table(rules))
            access.pass(clients, turns: 1)
        }
        #expect(last.link == nil)
        // The running scan may have passed the first session already.
        authoriser.reload(try RigStage.table("deny connect user=user0\n" + Self.open))
        access.settle(clients) { first.link == nil }
        #expect(clients.count(where: \.isConnected) == clients.count - 2)
    }

    /// Bans names in all tenants, and counts how often permissions are loaded.
    private final class Banning: TenantScopedAuthoriser {
        let loadCount = Guarded(0)
        let bans = Guarded<[RestrictedName]>([])
        private let refusing: FileAuthoriser

        init() throws { refusing = FileAuthoriser(try RigStage.table("deny connect\n" + open)) }

        var epoch: UInt64 { UInt64(bans.withLock { $0.count }) }

        func restrictedTenants(since epoch: UInt64) -> [TenantName]? { nil }

        func restrictedNames(since epoch: UInt64) -> [RestrictedName]? {
            bans.withLock { Array($0.dropFirst(Int(epoch))) }
        }

        func permissions(for client: ClientIdentity) -> Permissions {
            loadCount.withLock { $0 += 1 }
            let names =
                [client.clientID, client.user, client.loginName].map { RestrictedName($0) }
                + [client.address].compactMap { $0.map(RestrictedName.init(address:)) }
            return bans.withLock { $0.contains(where: names.contains) }
                ? refusing.permissions(for: client) : .everything
        }

        func judge(
            _ action: AccessAction, of client: ClientIdentity,
            _ completion: @escaping AccessCompletion
        ) -> AccessVerdict? { .allowed(needsDeliveryCheck: false) }
    }

    /// Gives each client a user that differs from the name with which it logs in.
    private struct Renaming: Authenticator {
        func authenticate(
            _ request: AuthenticationRequest, _ completion: @escaping AuthenticationCompletion
        ) -> AuthenticationResult? {
            var principal = TenantRule().principal(request.username ?? "", request)
            principal.user = "user-of-" + principal.user
            return .accepted(principal)
        }
    }

    @Test("bans find their connections by each kind of name, in every cell, and check no others")
    func namesOfChange() throws {
        let authoriser = try Banning()
        let access = try RigStage(authoriser, workers: 1) { $0.authenticator = Renaming() }
        let clients = (0..<600).map { number in
            let client = RigClient(access.rig, "client-\(number)")
            access.connect(client, user: "login-\(number)")
            return client
        }
        access.settle(clients) { clients.allSatisfy(\.isConnected) }
        var banned: [Int] = []
        // Single cells around the end of a step of the search, a few names, and too many names.
        for numbers in [[0], [510], [511], [512], [599], [300, 7, 8, 598], Array(20..<220)] {
            let names = numbers.map {
                RestrictedName(["client-", "login-", "user-of-login-"][$0 % 3] + "\($0)")
            }
            authoriser.loadCount.withLock { $0 = 0 }
            authoriser.bans.withLock { $0 += names }
            access.settle(clients) { numbers.allSatisfy { clients[$0].link == nil } }
            banned += numbers
            #expect(clients.indices.filter { !clients[$0].isConnected } == banned.sorted())
            #expect(authoriser.loadCount.withLock { $0 } <= 2 * numbers.count)
        }
        authoriser.bans.withLock { $0.append(RestrictedName(address: .v4Loopback)) }
        access.settle(clients) { clients.allSatisfy { $0.link == nil } }
    }

    /// Names the tenants of each change, and records whose permissions are loaded.
    private final class Scoped: TenantScopedAuthoriser {
        let rules = FileAuthoriser(AccessTable([], isDefaultAllow: true))
        let loaded = Guarded<Set<String>>([])
        private let changes = Guarded<[TenantName]>([])

        var epoch: UInt64 { UInt64(changes.withLock { $0.count }) }

        func change(_ tenant: String, _ text: String) throws {
            rules.reload(try RigStage.table(text))
            changes.withLock { $0.append(TenantName(tenant) ?? .standard) }
        }

        func restrictedTenants(since epoch: UInt64) -> [TenantName]? {
            changes.withLock { Array($0.dropFirst(Int(epoch))) }
        }

        func restrictedNames(since epoch: UInt64) -> [RestrictedName]? { nil }

        func permissions(for client: ClientIdentity) -> Permissions {
            loaded.withLock { _ = $0.insert(client.tenant.text) }
            return rules.permissions(for: client)
        }

        func judge(
            _ action: AccessAction, of client: ClientIdentity,
            _ completion: @escaping AccessCompletion
        ) -> AccessVerdict? { rules.judge(action, of: client, completion) }
    }

    @Test("only the tenants of a change are checked, also while another tenant keeps changing")
    func tenantsOfChange() throws {
        let authoriser = Scoped()
        let access = try RigStage(authoriser, workers: 1)
        let banned = access.client("banned", user: "zeta/banned")
        let quiet = access.client("quiet", user: "quiet/user")
        let busy = (0..<WorkerLimits.reauthorizedPerTurn + 88).map { number in
            let client = RigClient(access.rig, "client-\(number)")
            access.connect(client, user: "acme/user")
            return client
        }
        let all = busy + [banned, quiet]
        access.settle(all) { all.allSatisfy(\.isConnected) }
        authoriser.loaded.withLock { $0 = [] }
        for turn in 0..<12 {
            try authoriser.change(turn == 1 ? "zeta" : "acme", turn < 1 ? Self.open : Self.banning)
            quiet.publish("a", "\(turn)", qos: .atMostOnce)
            access.pass(all, turns: 1)
        }
        #expect(banned.link == nil && quiet.isConnected)
        #expect(authoriser.loaded.withLock { $0 } == ["acme", "zeta"])
    }

    @Test("a connection whose rules are costly is read over many turns, and loses nothing")
    func costlyRules() throws {
        let rules = (0..<1_000).map { "deny publish a/%c-\($0)\n" }.joined() + Self.open
        let access = try RigStage(FileAuthoriser(try RigStage.table(rules)), workers: 1)
        let (publisher, reader) = (access.client("publisher"), access.client("reader"))
        #expect(access.subscribe(reader, "a/+") == [.grantedQoS2])
        let topics = (0..<200).map { "a/\($0)" }
        for topic in topics { publisher.publish(topic, topic, qos: .atMostOnce) }
        access.pass([publisher, reader], turns: 5)
        #expect(reader.received.count < topics.count)
        access.settle([publisher, reader]) { reader.received.count == topics.count }
        #expect(reader.received.map(\.topic) == topics)
    }

    /// Allows every action that it is asked about, and leaves deliveries to the rules.
    private struct Deferring: Authoriser {
        let rules: FileAuthoriser

        var epoch: UInt64 { rules.epoch }

        func permissions(for client: ClientIdentity) -> Permissions {
            guard case .compiled(let compiled) = rules.permissions(for: client) else { return .ask }
            return .compiled(CompiledPermissions(deferring: compiled))
        }

        func judge(
            _ action: AccessAction, of client: ClientIdentity,
            _ completion: @escaping AccessCompletion
        ) -> AccessVerdict? { .allowed(needsDeliveryCheck: false) }
    }

    @Test(
        "rules beside a custom authorizer cover existing subscriptions", arguments: [false, true])
    func besideCustomAuthorizer(resumes: Bool) throws {
        let rules = FileAuthoriser(try RigStage.table(Self.open))
        let access = try RigStage(Deferring(rules: rules), seed: 9)
        let publisher = access.client("publisher")
        let reader = access.client("reader", to: 1, user: "held", expiry: 60)
        #expect(access.subscribe(reader, "+/x") == [.grantedQoS2])
        rules.reload(try RigStage.table(Self.closed))
        if resumes {
            reader.leave()
            access.settle([reader]) { reader.link == nil }
            access.connect(reader, to: 2, user: "held", expiry: 60, cleanStart: false)
            access.settle([reader]) { reader.isConnected }
        }
        for topic in ["closed/x", "open/x"] { publisher.publish(topic, topic, qos: .atLeastOnce) }
        access.settle([publisher, reader]) { !reader.received.isEmpty }
        access.pass([publisher, reader])
        #expect(reader.received.map(\.topic) == ["open/x"])
    }

    @Test(
        "group messages for a member that may no longer connect go to another member",
        arguments: 0..<8, [0, 60] as [UInt32])
    func groupMemberBanned(turns: Int, expiry: UInt32) throws {
        let authoriser = FileAuthoriser(try RigStage.table(Self.open))
        let access = try RigStage(authoriser, seed: 17, workers: 1)
        let publisher = access.client("publisher")
        let members = ["banned", "free"].map { access.client($0, user: $0, expiry: expiry) }
        let all = members + [publisher]
        for member in members {
            let codes = access.subscribe(member, "$share/g/jobs", qos: .atLeastOnce)
            #expect(codes == [.grantedQoS1])
        }
        let jobs = (0..<10).map { "\($0)" }
        publisher.publish("jobs", jobs[0], qos: .atLeastOnce)
        access.settle(all) { publisher.sending.isEmpty }
        for job in jobs.dropFirst() { publisher.publish("jobs", job, qos: .atLeastOnce) }
        access.pass(all, turns: turns)
        authoriser.reload(try RigStage.table(Self.banning))
        access.settle(all) {
            members[0].link == nil
                && Set(members.flatMap(\.received).map(\.payload)) == Set(jobs)
        }
    }

    @Test(
        "messages for a persistent session that may no longer connect stay queued until it may",
        arguments: 0..<8)
    func storedSessionBanned(turns: Int) throws {
        let authoriser = FileAuthoriser(try RigStage.table(Self.open))
        let access = try RigStage(authoriser, seed: 19, workers: 1)
        let publisher = access.client("publisher")
        let reader = access.client("reader", user: "banned", expiry: 60)
        let all = [publisher, reader]
        #expect(access.subscribe(reader, "a", qos: .atLeastOnce) == [.grantedQoS1])
        let payloads = (0..<10).map { "\($0)" }
        publisher.publish("a", payloads[0], qos: .atLeastOnce)
        access.settle(all) { publisher.sending.isEmpty }
        for payload in payloads.dropFirst() { publisher.publish("a", payload, qos: .atLeastOnce) }
        access.pass(all, turns: turns)
        authoriser.reload(try RigStage.table(Self.banning))
        access.settle(all) { reader.link == nil && publisher.sending.isEmpty }
        authoriser.reload(try RigStage.table(Self.open))
        access.connect(reader, user: "banned", expiry: 60, cleanStart: false)
        access.settle(all) { Set(reader.received.map(\.payload)) == Set(payloads) }
    }

    @Test(
        """
        [refusal Q04] messages that a receiver may no longer read are dropped and counted until \
        access is restored
        """,
        arguments: [0, 1, 2] as [UInt8])
    func deliveries(qos: UInt8) throws {
        let authoriser = FileAuthoriser(try RigStage.table(Self.open))
        let access = try RigStage(authoriser, seed: 7 + UInt64(qos))
        let level = QoS(rawValue: qos) ?? .atMostOnce
        let publisher = access.client("publisher")
        let near = access.client("near")
        let far = access.client("far", to: 1)
        let stored = access.client("stored", to: 2, expiry: 60)
        let shared = access.client("shared", to: 1)
        let receivers = [near, far, stored, shared]
        let all = receivers + [publisher]
        for receiver in receivers.dropLast() {
            #expect(access.subscribe(receiver, "#", qos: level) == [.granted(level)])
        }
        #expect(access.subscribe(shared, "$share/g/+/x", qos: level) == [.granted(level)])
        func publish(_ payload: String, expected: Int) {
            publisher.publish("closed/x", payload, qos: level)
            publisher.publish("open/x", payload, qos: level)
            access.settle(all) {
                publisher.sending.isEmpty
                    && receivers.allSatisfy { $0.received.count >= expected }
            }
            access.pass(all)
            #expect(receivers.map(\.received.count) == [expected, expected, expected, expected])
        }
        publish("before", expected: 2)
        let rules = "deny subscribe closed/#\ndefault allow\n"
        authoriser.reload(try RigStage.table(rules))
        publish("denied", expected: 3)
        #expect(access.drops(.noSubPermission) == 4)
        let kind: EventKind = [.qos0Dropped, .qos1Dropped, .qos2Dropped][Int(qos)]
        // A group's QoS 1 or 2 message is dropped by its queue, once no member may read it.
        // A connected persistent session's does not enter its empty queue.
        #expect([kind, .storedDropped].map { access.count($0) } == (qos == 0 ? [4, 0] : [2, 2]))
        authoriser.reload(try RigStage.table(Self.open))
        publish("again", expected: 5)
        #expect(access.drops(.noSubPermission) == 4)
        #expect(all.flatMap(\.complaints) == [])
    }

    @Test("[refusal Q04] queued messages are authorized when they leave the queue")
    func queued() throws {
        let authoriser = FileAuthoriser(try RigStage.table(Self.open))
        let access = try RigStage(authoriser, seed: 3)
        let publisher = access.client("publisher")
        let slow = access.client("slow", to: 1) { $0.properties.receiveMaximum = 1 }
        let all = [publisher, slow]
        slow.acknowledges = false
        #expect(access.subscribe(slow, "#", qos: .atLeastOnce) == [.grantedQoS1])
        for number in 0..<6 {
            publisher.publish(
                number % 2 == 0 ? "open" : "closed/x", "\(number)", qos: .atLeastOnce)
        }
        access.settle(all) { publisher.sending.isEmpty && slow.received.count == 1 }
        authoriser.reload(try RigStage.table(Self.closed))
        access.pass(all, turns: 3)
        slow.acknowledges = true
        slow.sendRaw([0x40, 2, 0, 1])
        access.settle(all) { slow.received.count == 3 }
        access.pass(all)
        #expect(slow.received.map(\.payload) == ["0", "2", "4"])
        #expect(access.drops(.noSubPermission) == 3)
    }

    @Test("[refusal Q04] retained messages are also authorized individually")
    func retained() throws {
        let authoriser = FileAuthoriser(try RigStage.table(Self.open))
        let access = try RigStage(authoriser, seed: 5)
        let publisher = access.client("publisher")
        for topic in ["open/1", "closed/1", "open/2"] {
            publisher.publish(topic, topic, qos: .atLeastOnce, retain: true)
        }
        access.settle([publisher]) { publisher.sending.isEmpty }
        authoriser.reload(try RigStage.table(Self.closed))
        for (name, expiry) in [("transient", 0), ("stored", 60)] as [(String, UInt32)] {
            let reader = access.client(name, to: 1, expiry: expiry)
            #expect(access.subscribe(reader, "#") == [.grantedQoS2])
            access.settle([reader]) { reader.received.count == 2 }
            access.pass([reader])
            #expect(Set(reader.received.map(\.payload)) == ["open/1", "open/2"])
        }
        #expect(access.drops(.noSubPermission) == 2)
    }

    @Test("a resumed persistent session does not receive denied topics through an existing filter")
    func resumed() throws {
        let rules = "deny subscribe closed/# user=held\ndefault allow\n"
        let access = try RigStage(FileAuthoriser(try RigStage.table(rules)), seed: 9)
        let publisher = access.client("publisher")
        let reader = access.client("reader", to: 1, user: "held", expiry: 60)
        let free = access.client("free", to: 2, user: "free", expiry: 60)
        for client in [reader, free] {
            #expect(access.subscribe(client, "+/x") == [.grantedQoS2])
        }
        reader.leave()
        access.settle([reader]) { reader.link == nil }
        access.connect(reader, to: 2, user: "held", expiry: 60, cleanStart: false)
        access.settle([reader]) { reader.isConnected }
        for topic in ["closed/x", "open/x"] { publisher.publish(topic, topic, qos: .atLeastOnce) }
        let all = [publisher, reader, free]
        access.settle(all) { free.received.count == 2 && !reader.received.isEmpty }
        access.pass(all)
        #expect(reader.connack?.sessionPresent == true)
        #expect(reader.received.map(\.topic) == ["open/x"])
        #expect(access.drops(.noSubPermission) == 1)
    }

    @Test("a publish is authorized by the current rules, and a will by the rules at disconnect")
    func publishes() throws {
        let authoriser = FileAuthoriser(try RigStage.table(Self.open))
        let access = try RigStage(authoriser, seed: 13)
        let reader = access.client("reader", to: 2)
        #expect(access.subscribe(reader, "#") == [.grantedQoS2])
        let publisher = access.client("publisher", to: 1) {
            $0.will = WillMessage(
                topic: Array("closed/will".utf8), payload: [1], qos: .atLeastOnce, retain: false)
        }
        let other = access.client("other", to: 1) {
            $0.will = WillMessage(
                topic: Array("open/will".utf8), payload: [1], qos: .atLeastOnce, retain: false)
        }
        let all = [reader, publisher, other]
        publisher.publish("closed/x", "one", qos: .atLeastOnce)
        access.settle(all) { publisher.acknowledged["one"] == .success }
        authoriser.reload(try RigStage.table("deny publish closed/#\ndefault allow\n"))
        publisher.publish("closed/x", "two", qos: .atLeastOnce)
        access.settle(all) { publisher.acknowledged["two"] == .notAuthorized }
        publisher.cut()
        other.cut()
        access.settle(all) { reader.received.contains { $0.topic == "open/will" } }
        access.pass(all)
        #expect(reader.received.map(\.topic) == ["closed/x", "open/will"])
        #expect(access.drops(.noPubPermission) == 2)
        let wills = access.rig.events.filter {
            $0.event
                == .access(
                    .pubActionDisallow(
                        topic: "closed/will", qos: 1, isWill: true, isRetain: false))
        }
        #expect(wills.count == 1)
        #expect(wills.first?.subject?.clientID == "publisher")
    }
}
