import Base
import Broker
import KV
import NodeAPI
import NodeServices
import NodeSetup
import Policy

/// The I/O of one simulated worker. Connections are byte arrays, and the default authenticator
/// accepts every client, immediately or some turns later.
///
/// This is the simulator's implementation of `WorkerPort`. It buffers the worker's output until the
/// rig's clients take it, and marks closed connections for the rig. It never calls the worker.
package final class RigPort: WorkerPort {
    /// One connection as its worker sees it.
    package final class Connection {
        let key: ConnectionKey
        package var slot: Int32 = -1
        /// Sent by the client and not yet consumed by the worker.
        package var input: [UInt8] = []
        /// Written by the worker and not yet taken by the client.
        package var output: [UInt8] = []
        /// The bytes that an open gap still lacks, and the output behind it.
        fileprivate var missing = 0
        fileprivate var behindGap: [UInt8] = []
        /// The bytes of output so far, and the offset at which each unread turn's output begins.
        fileprivate var writtenCount = 0
        fileprivate var turns: ArraySlice<(offset: Int, stamp: TurnStamp)> = []
        /// What a gap's socket takes at once.
        package var socketBytes = Int.max
        /// The part of a large packet that the worker has seen, while it waits for the rest.
        var heldInput = 0
        package var inputLimit = Int.max
        package var isPaused = false
        /// The input waits, as it does on a loop that is busy with other connections.
        package var isReadDelayed = false
        /// The client has closed its side behind `input`. Only `hasPeerClosed` reports it.
        package var hasEndedInput = false
        /// The worker has closed the connection. The rig confirms the close in the next turn.
        package var isClosing = false
        /// The client has disconnected. The worker is notified in the next turn.
        package var isLost = false
        /// The cause that is reported when `isLost` is set.
        package var loss = ConnectionEnd.peerClosed
        /// The output exceeded the watermark, so the worker must be notified when it has drained.
        package var wasFull = false

        init(_ key: ConnectionKey) { self.key = key }

        var isOpen: Bool { !isClosing && !isLost }

        /// The turn in which the byte at this offset was written. Offsets must not decrease.
        func turn(at offset: Int) -> TurnStamp {
            while turns.dropFirst().first?.offset ?? .max <= offset { turns.removeFirst() }
            return turns.first?.stamp ?? TurnStamp()
        }

        /// Whether a poller would report an event for this connection.
        var isReadyToPoll: Bool {
            isLost || (isClosing || wasFull) && output.isEmpty
                || !isClosing && !isPaused && input.count > heldInput
        }
    }

    /// The connections, in the order in which they were opened.
    private(set) var connections: [Connection] = []
    /// The same connections, indexed by key. The rig assigns keys sequentially.
    private var table: [Connection?] = []
    package var keys: [ConnectionKey] { connections.map(\.key) }
    /// The authentication results that are delivered in a later turn.
    package private(set) var queries: [(token: UInt64, result: AuthenticationResult)] = []
    /// The responses to admin requests, in order of arrival. That to a call is `done` or a refusal,
    /// and has the call's value.
    package var adminResponses: [(ticket: UInt64, response: [UInt8], value: Any?)] = []
    /// The call of the rig's own client that the worker is about to take.
    var call: ((any NodeAPI.NodeControl) -> Void)?
    /// Whether the cluster has fenced this node.
    package private(set) var isNodeFenced = false
    var observeRegistry: (() -> Void)?
    /// The mail backlog to other workers that is reported to this worker, in bytes.
    package var backlog = 0
    /// The mail that other workers have not handled yet, as reported to this worker, in bytes.
    package var unhandledMail = 0
    private var random: SeededRandom
    private let lateResponsePercent: Int
    private let lostWakeUpPercent: Int
    private let authenticator: (any Authenticator)?
    private var authoriser: (any Authoriser)?
    /// Nil unless the process runs services.
    private var gateway: AdminGateway?
    private var callback: ModelCallback?
    /// The callback's verdicts that are on their way.
    private var lateVerdicts: [(token: UInt64, verdict: AccessVerdict, client: ClientIdentity)] = []
    /// The current turn and the one before. Nil unless the rig has a `DeliveryChecker`.
    var turn: TurnStamp? { didSet { earlierTurn = oldValue ?? TurnStamp() } }
    private(set) var earlierTurn = TurnStamp()
    /// The requests of services, and this turn's responses to them.
    var requests: [[UInt8]] = []
    private var serviceResponses: [(ticket: UInt64, response: [UInt8])] = []
    /// The asynchronous results of the authenticator and of the authoriser.
    private let lateResults = Guarded<[(token: UInt64, result: AuthenticationResult)]>([])
    private let verdicts = Guarded<[(token: UInt64, verdict: AccessVerdict)]>([])
    /// The output buffers that the worker is writing into.
    private var claims: [(key: ConnectionKey, room: UnsafeMutableRawBufferPointer)] = []
    private static let outputHigh = 1 << 20
    /// The share of turns in which the callback answers.
    private static let verdictPercent = 3
    private static let banned = CompiledPermissions.noAccess(EventCause("the client is banned"))

    package init(random: SeededRandom, _ options: RigOptions) {
        self.random = random
        lateResponsePercent = options.lateResponsePercent
        lostWakeUpPercent = options.lostWakeUpPercent
        authenticator = options.authenticator
        authoriser = options.authoriser
    }

    deinit { for claim in claims { claim.room.deallocate() } }

    // MARK: For the rig

    func connect(_ gateway: AdminGateway, _ callback: ModelCallback) {
        self.gateway = gateway
        self.callback = callback
        authoriser = StoredRulesAuthoriser(within: OpenAuthoriser(), store: gateway.configuration)
    }

    func takeServiceResponses() -> [(ticket: UInt64, response: [UInt8])] {
        exchange(&serviceResponses, with: [])
    }

    package func open(_ key: ConnectionKey) {
        let connection = Connection(key)
        while table.count <= key.rawValue { table.append(nil) }
        table[Int(key.rawValue)] = connection
        connections.append(connection)
    }

    package func remove(_ key: ConnectionKey) {
        self[key]?.isLost = true
        if key.rawValue < table.count { table[Int(key.rawValue)] = nil }
        connections.removeAll { $0.key == key }
    }

    /// Drops all connections and their buffered data, because the process has exited.
    package func die() {
        for connection in connections { connection.isLost = true }
        (connections, table) = ([], [])
    }

    package subscript(key: ConnectionKey) -> Connection? {
        key.rawValue < table.count ? table[Int(key.rawValue)] : nil
    }

    /// Whether any event would wake the worker. A test's authenticator or authoriser may do so at
    /// any time.
    var isReadyToPoll: Bool {
        !queries.isEmpty || authenticator != nil || authoriser != nil && gateway == nil
            || !requests.isEmpty || !lateVerdicts.isEmpty
            || connections.contains { $0.isReadyToPoll }
    }

    /// Removes and returns the output that the client has not read yet.
    package func takeOutput(_ key: ConnectionKey, limit: Int = .max) -> [UInt8] {
        guard let connection = self[key], !connection.output.isEmpty else { return [] }
        defer { connection.output = Array(connection.output.dropFirst(limit)) }
        if connection.output.count > Self.outputHigh { connection.wasFull = true }
        return Array(connection.output.prefix(limit))
    }

    package func takeQueries() -> [(token: UInt64, result: AuthenticationResult)] {
        defer { queries = [] }
        guard authenticator != nil else { return queries }
        return queries
            + lateResults.withLock { results in
                defer { results = [] }
                return results
            }
    }

    package func takeVerdicts() -> [(token: UInt64, verdict: AccessVerdict)] {
        if !lateVerdicts.isEmpty, random.chance(percent: Self.verdictPercent) {
            let (token, verdict, client) = lateVerdicts.removeFirst()
            callback?.recordArrival(of: verdict, for: client)
            return [(token, verdict)]
        }
        guard gateway == nil, authoriser != nil else { return [] }
        return verdicts.withLock { verdicts in
            defer { verdicts = [] }
            return verdicts
        }
    }

    // MARK: WorkerPort

    package func claimOutput(
        _ connection: ConnectionKey, atLeast count: Int
    ) -> UnsafeMutableRawBufferPointer {
        invariant(!isClaimed(connection), "output is claimed twice")
        // Often allocate exactly the requested size, so that buffers end at every possible offset.
        let room = UnsafeMutableRawBufferPointer.allocate(
            byteCount: random.chance(percent: 50) ? count : count + random.below(200),
            alignment: 16)
        claims.append((connection, room))
        return room
    }

    package func commitOutput(
        _ connection: ConnectionKey, _ start: UnsafeMutableRawPointer, _ count: Int,
        sharedCount: Int
    ) {
        append(connection, UnsafeRawBufferPointer(start: start, count: count))
        guard let index = claims.firstIndex(where: { $0.key == connection }) else { return }
        claims.remove(at: index).room.deallocate()
    }

    private func isClaimed(_ key: ConnectionKey) -> Bool { claims.contains { $0.key == key } }

    package func appendShared(
        _ connection: ConnectionKey, _ block: SharedBlock, _ part: Range<Int>
    ) {
        append(connection, UnsafeRawBufferPointer(rebasing: block.bytes[part]))
    }

    /// Takes half of the bytes, as a socket with little space does.
    package func sendNow(_ connection: ConnectionKey, _ bytes: UnsafeRawBufferPointer) -> Int {
        append(connection, UnsafeRawBufferPointer(rebasing: bytes[..<(bytes.count / 2)]))
        return bytes.count / 2
    }

    private func append(_ key: ConnectionKey, _ bytes: UnsafeRawBufferPointer) {
        guard let connection = self[key], !connection.isClosing else { return }
        if let turn, connection.turns.last?.stamp != turn {
            connection.turns.append((connection.writtenCount, turn))
        }
        connection.writtenCount += bytes.count
        if connection.missing > 0 {
            connection.behindGap += bytes
        } else {
            connection.output += bytes
        }
    }

    package func watchOutput(_ connection: ConnectionKey) { self[connection]?.wasFull = true }

    package func openGap(_ connection: ConnectionKey, count: Int) {
        invariant(self[connection]?.missing ?? 0 == 0, "a second gap is opened")
        self[connection]?.missing = count
        self[connection]?.writtenCount += count
    }

    package func isGapNext(_ connection: ConnectionKey) -> Bool {
        self[connection]?.output.isEmpty == true
    }

    package func fillGap(_ key: ConnectionKey, _ bytes: UnsafeRawBufferPointer, bufferedMax: Int)
        -> Int
    {
        guard let connection = self[key], !connection.isClosing else { return 0 }
        invariant(!isClaimed(key) && bytes.count <= connection.missing, "a gap is filled wrongly")
        let taken = bytes.prefix(max(connection.socketBytes, bufferedMax))
        connection.output += taken
        connection.missing -= taken.count
        if connection.missing == 0 {
            connection.output += exchange(&connection.behindGap, with: [])
        }
        return taken.count
    }

    package func outputCount(_ connection: ConnectionKey) -> Int {
        invariant(!isClaimed(connection), "output size is read while output is claimed")
        return self[connection].map { $0.output.count + $0.behindGap.count } ?? 0
    }

    package func stalledOutputBytes(_ connection: ConnectionKey) -> Int? {
        outputCount(connection) > 0 ? outputCount(connection) : nil
    }

    package func close(_ connection: ConnectionKey, afterFlush: Bool) {
        invariant(!isClaimed(connection), "closed while output is claimed")
        if !afterFlush { self[connection]?.output = [] }
        self[connection]?.isClosing = true
    }

    package func pauseInput(_ connection: ConnectionKey) {
        self[connection]?.isPaused = true
    }

    package func resumeInput(_ connection: ConnectionKey) {
        self[connection]?.isPaused = false
        self[connection]?.heldInput = 0
    }

    /// Set it before any client connects.
    package var tlsSessionBytes = 0

    package func tlsBytes(ofListener listener: UInt16, isCompact: Bool) -> Int { tlsSessionBytes }

    package func hasPeerClosed(_ connection: ConnectionKey) -> Bool {
        self[connection]?.hasEndedInput == true
    }

    /// The connections whose input may wait. The rig delivers it as usual.
    package private(set) var deferred: Set<ConnectionKey> = []

    package func deferInput(_ connection: ConnectionKey, _ isDeferred: Bool) {
        if isDeferred { deferred.insert(connection) } else { deferred.remove(connection) }
    }

    package func acknowledgeSegments(_ connection: ConnectionKey) {}

    package func hasUnreadInput(_ connection: ConnectionKey) -> Bool {
        self[connection].map { $0.isReadDelayed && !$0.input.isEmpty } ?? false
    }

    package func setInputLimit(_ connection: ConnectionKey, _ byteCount: Int) {
        self[connection]?.inputLimit = byteCount
    }

    package func backlog(to address: WorkerAddress) -> Int { backlog }
    package func mailInTransit(to address: WorkerAddress) -> Int { unhandledMail }

    package func nodeWasFenced() { isNodeFenced = true }
    package func nodeRegistryChanged(_ nodeRegistry: NodeRegistry) { observeRegistry?() }
    package func nodeMoved(_ moved: MovedNode) {}
    package func ticketSecretsReceived(_ encoded: RawSpan) {}

    /// Adds the stored bans and the callback to the rules, as `AccessControl` does in a real node.
    package func permissions(for client: ClientIdentity) -> Permissions {
        let permissions = authoriser?.permissions(for: client) ?? .everything
        guard let gateway, client.purpose != .queue else { return permissions }
        if gateway.configuration.snapshot.bans(client, .zero) { return .compiled(Self.banned) }
        guard callback?.judges(client.user, in: client.tenant) == true else { return permissions }
        var rules: CompiledPermissions?
        if case .compiled(let compiled) = permissions { rules = compiled }
        return .compiled(CompiledPermissions(nil, of: client, within: rules, needsCallback: true))
    }

    package var hasCurrentAccessRules: Bool { gateway?.configuration.isCurrent ?? true }

    package var hasAccessRules: Bool { gateway?.inspector.hasRules ?? (authoriser != nil) }

    package var authoriserEpoch: UInt64 {
        gateway?.configuration.restrictionCount ?? authoriser?.epoch ?? 0
    }

    package func restrictedTenants(since epoch: UInt64) -> [TenantName]? {
        gateway?.configuration.restrictedTenants(since: epoch)
            ?? (authoriser as? any TenantScopedAuthoriser)?.restrictedTenants(since: epoch)
    }

    package func restrictedNames(since epoch: UInt64) -> [RestrictedName]? {
        gateway?.configuration.restrictedNames(since: epoch)
            ?? (authoriser as? any TenantScopedAuthoriser)?.restrictedNames(since: epoch)
    }

    package func authorize(
        _ action: AccessAction, of client: ClientIdentity, token: UInt64
    ) -> AccessVerdict? {
        if let callback, callback.judges(client.user, in: client.tenant) {
            guard case .subscribe = action else { return .allowed(needsDeliveryCheck: false) }
            lateVerdicts.append((token, callback.verdict(onSubscriptionOf: client), client))
            return nil
        }
        guard let authoriser else { return .allowed(needsDeliveryCheck: false) }
        let verdicts = verdicts
        return authoriser.judge(action, of: client) { verdict in
            verdicts.withLock { $0.append((token, verdict)) }
        }
    }

    package func certificate(of _: ConnectionKey) -> CertificateSummary? { nil }
    package func encodedCertificate(of _: ConnectionKey) -> [UInt8]? { nil }

    package func describe(_ connection: ConnectionKey, listener: UInt16) -> ConnectionDetails {
        ConnectionDetails(
            peer: "127.0.0.1:\(connection.rawValue)", listener: "rig", isWebSocket: false)
    }

    package func listenerName(_ listener: UInt16) -> String { "rig" }

    package func sendAdminResponse(_ ticket: UInt64, _ response: [UInt8]) {
        if let gateway, ConnectorTicket.matches(ticket) {
            // A wake-up is a push, which has no request number, of entries without content.
            let isWakeUp =
                UInt32(truncatingIfNeeded: ticket) == 0 && response.allSatisfy { $0 == 0 }
            if isWakeUp, lostWakeUpPercent > 0, random.chance(percent: lostWakeUpPercent) { return }
            gateway.complete(ticket, response)
            return serviceResponses.append((ticket, response))
        }
        adminResponses.append((ticket, response, nil))
    }

    package func takeCall(_ ticket: UInt64) -> ((any NodeAPI.NodeControl) -> Void)? {
        call.take() ?? gateway?.calls.take(ticket)
    }

    package func connectorReport(of queue: [UInt8]) -> [UInt8] {
        gateway?.connectors.report(of: queue) ?? []
    }

    package func fill(_ snapshot: inout MetricsSnapshot) {}

    package func authenticate(
        _ request: AuthenticationRequest, token: UInt64
    ) -> AuthenticationResult? {
        if let authenticator {
            let results = lateResults
            return authenticator.authenticate(request) { result in
                results.withLock { $0.append((token, result)) }
            }
        }
        if request.method != nil { return .notMine }
        let result = AuthenticationResult.accepted(
            TenantRule().principal(request.username ?? "", request))
        guard random.chance(percent: lateResponsePercent) else { return result }
        queries.append((token, result))
        return nil
    }

    package func continueAuthentication(
        _ exchange: any AuthenticationExchange, _ data: [UInt8], token: UInt64
    ) -> AuthenticationResult? {
        let results = lateResults
        return exchange.receive(data) { result in
            results.withLock { $0.append((token, result)) }
        }
    }
}
