import Base
import Inbox
import KV
import Testing

@Suite("Owners of client IDs")
struct OwnerTests {
    let host = InboxHarness()

    func respond(_ ticket: UInt64, _ host: InboxHarness) -> ClaimResponse? {
        host.responses[ticket].flatMap { ClaimResponse.decode($0) }
    }

    /// Claims a client ID and returns the query's ticket.
    func claim(_ name: String, token: UInt64, principal: String = "user", binds: Bool = true)
        -> UInt64
    {
        host.ask(TestClient(name, token: token).claim(principal: principal, binds: binds))
    }

    func release(_ name: String, _ epoch: OwnerEpoch) {
        host.send(.ownerReleased) {
            OwnerReleasedMessage(session: TestClient(name).session, ownerEpoch: epoch)
                .encode(into: &$0)
        }
    }

    func fence(_ node: NodeID) {
        host.index += 1
        host.machine.fence(
            node, through: LivenessEpoch(1), at: host.position, output: host.output)
        host.settle()
    }

    @Test("a free client ID is granted immediately, with an owner epoch based on the term")
    func free() throws {
        let granted = try #require(respond(claim("anna", token: 1), host))
        #expect(granted.status == .ok && !granted.hasRecord)
        #expect(granted.ownerEpoch.rawValue == (1 << 32) + 1)
        let other = try #require(respond(claim("bert", token: 2), host))
        #expect(other.ownerEpoch > granted.ownerEpoch)
    }

    @Test("a second connection waits until the first has released the client ID")
    func takeover() throws {
        let first = try #require(respond(claim("anna", token: 1), host))
        let second = claim("anna", token: 2)
        #expect(respond(second, host) == nil)
        let evicted = try #require(host.takeEvictions().first)
        #expect(evicted.connectionToken == 1 && evicted.ownerEpoch == first.ownerEpoch)
        #expect(evicted.reason == .takenOver)
        release("anna", first.ownerEpoch)
        let granted = try #require(respond(second, host))
        #expect(granted.status == .ok && granted.ownerEpoch > first.ownerEpoch)
        // A duplicate release from the old owner does not release the new one.
        release("anna", first.ownerEpoch)
        #expect(respond(claim("anna", token: 3), host) == nil)
    }

    @Test("claims are granted in order, each owner is evicted for the next, and the newest stays")
    func line() throws {
        var owner = try #require(respond(claim("anna", token: 1), host))
        let tickets = (2...4).map { claim("anna", token: UInt64($0)) }
        _ = host.takeEvictions()
        for (step, ticket) in tickets.enumerated() {
            release("anna", owner.ownerEpoch)
            let next = try #require(respond(ticket, host))
            #expect(next.ownerEpoch > owner.ownerEpoch)
            owner = next
            let evicted = host.takeEvictions().map(\.connectionToken)
            #expect(evicted == (step < 2 ? [UInt64(step + 2)] : []))
        }
    }

    @Test("a full claim queue supersedes its oldest claim")
    func bounded() throws {
        _ = claim("anna", token: 1)
        let first = claim("anna", token: 2)
        for token in 3..<UInt64(3 + InboxLimits.claimsWaitingMax) {
            _ = claim("anna", token: token)
        }
        #expect(respond(first, host)?.status == .superseded)
        #expect(host.responses.count == 2)
    }

    @Test("a repeated claim is idempotent: an owner keeps its epoch, and a waiter its position")
    func repeats() throws {
        let owner = try #require(respond(claim("anna", token: 1), host))
        #expect(respond(claim("anna", token: 1), host)?.ownerEpoch == owner.ownerEpoch)
        let waiting = claim("anna", token: 2)
        let again = claim("anna", token: 2)
        #expect(respond(waiting, host)?.status == .repeated)
        #expect(host.takeEvictions().count == 2)
        release("anna", owner.ownerEpoch)
        #expect(respond(again, host)?.status == .ok)
    }

    @Test("a client ID is bound to the principal of its owner and of its persistent session")
    func principals() throws {
        _ = claim("anna", token: 1)
        #expect(respond(claim("anna", token: 2, principal: "eve"), host)?.status == .notAuthorised)
        #expect(host.takeEvictions().isEmpty)
        #expect(respond(claim("anna", token: 3, principal: "eve", binds: false), host) == nil)
        var bert = TestClient("bert")
        try bert.connect(host)
        bert.disconnect(host)
        #expect(respond(claim("bert", token: 2, principal: "eve"), host)?.status == .notAuthorised)
        #expect(respond(claim("bert", token: 2), host)?.status == .ok)
    }

    @Test("the same client ID in another tenant is a different client")
    func tenants() throws {
        _ = claim("anna", token: 1)
        var other = TestClient("anna").session
        other.tenant = Array("other".utf8)
        let ticket = host.ask(
            .claim(
                ClaimQuery(
                    session: other, principal: [], address: InboxHarness.home, connectionToken: 9,
                    bindsPrincipal: true)))
        #expect(respond(ticket, host)?.status == .ok)
    }

    @Test("a replica that is not the leader grants no claim")
    func notLeader() {
        host.machine.leadershipChanged(nil, output: host.output)
        host.settle()
        #expect(respond(claim("anna", token: 1), host)?.status == .notLeader)
    }

    @Test("a new leader knows attached sessions from the log and grants higher owner epochs")
    func newLeader() throws {
        var anna = TestClient("anna")
        try anna.connect(host)
        let other = host.rebuilt()
        other.term = 2
        other.lead()
        anna.token = 2
        let ticket = other.ask(anna.claim())
        #expect(respond(ticket, other) == nil)
        #expect(other.takeEvictions().map(\.connectionToken) == [1])
        anna.release(other)
        let granted = try #require(respond(ticket, other))
        #expect(granted.ownerEpoch.rawValue > 2 << 32)
        #expect(granted.hasStoredSession && granted.incarnation == anna.incarnation)
    }

    @Test("terminating a session just after a leader change evicts its connection")
    func endedByNewLeader() throws {
        var anna = TestClient("anna")
        try anna.connect(host)
        let other = host.rebuilt()
        other.term = 2
        other.lead()
        let ended = other.apply(
            .terminate(TerminateCommand(session: anna.session, publishesWill: false)))
        #expect(InboxResult.status(of: ended) == .ok)
        #expect(other.takeEvictions().map(\.reason) == [.terminated])
    }

    @Test("a session terminated without a leader has its connection evicted once it is announced")
    func endedWithoutLeader() throws {
        var anna = TestClient("anna")
        try anna.connect(host)
        let other = host.rebuilt()
        _ = other.apply(.terminate(TerminateCommand(session: anna.session, publishesWill: false)))
        other.term = 2
        other.lead()
        #expect(other.takeEvictions().isEmpty)
        other.send(.ownerAnnounce, from: anna.address) {
            OwnerAnnounceMessage(
                session: anna.session, principal: Array("user".utf8), ownerEpoch: anna.epoch,
                connectionToken: anna.token
            ).encode(into: &$0)
        }
        anna.credit(other)
        #expect(other.takeEvictions().map(\.reason) == [.terminated])
    }

    @Test("a new leader with a lower term still grants higher owner epochs")
    func lowTerm() throws {
        host.term = 9
        host.lead()
        var anna = TestClient("anna")
        try anna.connect(host)
        anna.disconnect(host)
        let other = host.rebuilt()
        other.term = 1
        other.lead()
        let granted = try #require(respond(other.ask(anna.claim()), other))
        #expect(granted.ownerEpoch > anna.epoch)
    }

    @Test("an announced owner is evicted like any other, and a fence releases its node's owners")
    func announcedAndFenced() throws {
        let far = WorkerAddress(node: NodeID(2), worker: WorkerIndex(3))
        host.send(.ownerAnnounce, from: far) {
            OwnerAnnounceMessage(
                session: TestClient("anna").session, principal: Array("user".utf8),
                ownerEpoch: OwnerEpoch(77 << 32), connectionToken: 5
            ).encode(into: &$0)
        }
        let ticket = claim("anna", token: 6)
        #expect(respond(ticket, host) == nil)
        #expect(host.take(.ownerEvict).map(\.address) == [far])
        fence(far.node)
        let granted = try #require(respond(ticket, host))
        #expect(granted.ownerEpoch.rawValue > 77 << 32)
    }

    @Test("a fence supersedes the node's waiting claims instead of granting them")
    func fencedClaimant() throws {
        let far = WorkerAddress(node: NodeID(2), worker: WorkerIndex(3))
        var clients = (1...3).map { TestClient("anna", token: UInt64($0)) }
        clients[0].address = far
        clients[1].address = far
        _ = try #require(respond(host.ask(clients[0].claim()), host))
        let lost = host.ask(clients[1].claim())
        let ticket = host.ask(clients[2].claim())
        #expect(respond(lost, host) == nil && respond(ticket, host) == nil)
        fence(far.node)
        #expect(respond(lost, host)?.status == .superseded)
        #expect(respond(ticket, host)?.status == .ok)
    }

    @Test("an attach with an older owner epoch than the session's is rejected")
    func staleAttach() throws {
        var anna = TestClient("anna")
        try anna.connect(host)
        let result = host.apply(
            .attach(
                AttachCommand(
                    session: anna.session, principal: [],
                    ownerEpoch: OwnerEpoch(anna.epoch.rawValue - 1), address: anna.address,
                    connectionToken: 8, cleanStart: true, expirySeconds: 0,
                    limits: .init(messagesMax: 1, bytesMax: 1, policy: .reject))))
        #expect(InboxResult.status(of: result) == .staleOwner)
        #expect(host.show(anna)?.isStored == true)
    }

    @Test("a detach with an older owner epoch than the session's leaves it attached")
    func staleDetach() throws {
        var anna = TestClient("anna")
        try anna.connect(host)
        var old = anna
        old.epoch = OwnerEpoch(anna.epoch.rawValue - 1)
        let result = host.apply(
            .detach(
                DetachCommand(
                    session: old.session, ownerEpoch: old.epoch, reason: .connectionLost,
                    expirySeconds: 0, sentThrough: 0)))
        #expect(InboxResult.status(of: result) == .staleOwner)
        #expect(host.show(anna)?.isStored == true)
        #expect(anna.disconnect(host) != nil)
    }

    @Test("ten thousand owners take at most 64 bytes each, besides client ID and principal")
    func memory() {
        for number in 0..<10_000 { _ = claim("client-\(number)", token: UInt64(number)) }
        #expect(host.machine.metrics.owners == 10_000)
        #expect(host.machine.metrics.ownerBytes / 10_000 <= 64)
    }
}
