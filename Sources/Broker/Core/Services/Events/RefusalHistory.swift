import Base
import MQTT
import NodeAPI
import Policy

/// The connections that one worker has refused, summed by client and reason. It is always on, and
/// never holds a password.
///
/// Each tenant has a share of the entries. Clients whose tenant is not evident have one share
/// together, so invented tenant names displace nobody else. Owned by one worker. Bounded by
/// `DiagnosticLimits.refusalEntriesMax`.
package struct RefusalHistory {
    /// The client that tried to connect.
    package struct Attempt {
        package var peer: PeerName
        package var tenant: TenantName
        /// See `AccessInspector.claimedTenant`.
        package var isTenantEvident = false
        package var clientID: [UInt8] = []
        package var user = ""

        package init(_ peer: PeerName) {
            self.peer = peer
            tenant = peer.tenant ?? .standard
        }

        /// Anybody can write a tenant's name into a certificate, so only a trusted one is evidence.
        mutating func identify(by certificate: Certificate, _ inspector: AccessInspector) {
            var request = AuthenticationRequest(from: peer)
            request.certificate = certificate.fields
            let (principal, isAdmissible) = inspector.certificateLogin(request)
            tenant = principal.tenant
            user = String(shortening: Array(principal.user.utf8))
            isTenantEvident = certificate.hasTrustedChain && isAdmissible
        }
    }

    /// A client certificate that the TLS handshake has refused.
    package struct Certificate {
        let fields: PeerCertificate
        /// Whether a CA of the listener has issued it.
        let hasTrustedChain: Bool

        package init(_ fields: PeerCertificate, hasTrustedChain: Bool) {
            self.fields = fields
            self.hasTrustedChain = hasTrustedChain
        }
    }

    private struct Key: Hashable {
        let tenant: TenantName
        let isTenantEvident: Bool
        let client, user, reason: UInt64
        /// Set only for a client without an ID.
        let address: IPAddress?
    }

    private struct Entry {
        let key: Key
        let refusal: RecentRefusal
        let cause: EventCause
    }

    private var table = RecentTable<Key, Entry>(countMax: DiagnosticLimits.refusalEntriesMax)

    package init() {}

    package var count: Int { table.count }

    @inline(never)
    package mutating func add(
        _ attempt: Attempt, _ event: Event, because given: EventCause?, at time: WallTime
    ) {
        var cause = given ?? event.standardCause ?? EventCause(event.firstText ?? event.kind.name)
        cause.text = String(shortening: cause.text.utf8, to: DiagnosticLimits.reasonBytes)
        let key = Key(
            tenant: attempt.tenant, isTenantEvident: attempt.isTenantEvident,
            client: BucketHash.hash(attempt.clientID),
            user: BucketHash.hash(Array(attempt.user.utf8)),
            reason: BucketHash.hash(Array(cause.text.utf8)),
            address: attempt.clientID.isEmpty ? attempt.peer.address : nil)
        var refusal = table.use(key)?.refusal ?? RecentRefusal()
        if refusal.count == 0 {
            (refusal.tenant, refusal.user) = (attempt.tenant, attempt.user)
            refusal.clientID = String(shortening: attempt.clientID)
            (refusal.event, refusal.firstAt) = (event.kind.name, time.milliseconds)
        }
        (refusal.peer, refusal.listener) = (attempt.peer.text, attempt.peer.listener)
        refusal.count += 1
        refusal.lastAt = time.milliseconds
        table.set(
            Entry(key: key, refusal: refusal, cause: cause), for: key,
            share: attempt.isTenantEvident ? BucketHash.hash(attempt.tenant.bytes) : 0)
    }

    /// Records that the broker ends a connection before it has accepted it.
    @inline(never)
    mutating func add(
        _ session: SessionHandle, _ event: Event, because cause: EventCause?, at time: WallTime,
        _ tenants: borrowing TenantRegistry, _ inspector: AccessInspector?
    ) {
        guard let cold = session.pointee.cold, let peer = cold.peer, event.kind != .byClient,
            cause != nil || !session.pointee.isHealthCheck(endedBy: event)
        else { return }
        var attempt = Attempt(peer)
        attempt.clientID = cold.handshake.packet?.clientID ?? []
        attempt.user = String(shortening: cold.handshake.packet?.username ?? [])
        if session.pointee.isIdentified {
            attempt.tenant = tenants[session.pointee.tenant].pointee.name
            attempt.isTenantEvident = true
            attempt.user = String(shortening: session.pointee.names.principal)
        } else if let inspector, cold.handshake.packet != nil {
            var request = AuthenticationRequest(from: peer)
            request.username = attempt.user
            (attempt.tenant, attempt.isTenantEvident) = inspector.claimedTenant(of: request)
        }
        add(attempt, event, because: cause, at: time)
    }

    mutating func forget(_ tenant: TenantName) { table.removeAll { $0.key.tenant == tenant } }

    /// The cause for a client that has not waited for its CONNACK.
    static func abandoned(in phase: SessionPhase) -> EventCause {
        let step = phase == .authenticating ? "its login was checked" : "its session was opened"
        return EventCause("the client closed the connection while \(step)")
    }

    /// Newest first.
    package func refusals(
        _ query: HistoryQuery, rules: AccessInspector? = nil,
        _ settings: (TenantName) -> TenantSettings
    ) -> [RecentRefusal] {
        let matches = query.matcher()
        let found = table.entries {
            ($0.key.isTenantEvident || query.maySeeAllTenants)
                && matches($0.key.tenant.text, $0.refusal.clientID, $0.key.client)
        }
        return found.prefix(query.limit).map { entry in
            var refusal = entry.refusal
            let cause =
                rules?.namingRuleSets(in: entry.cause, of: refusal.tenant.text) ?? entry.cause
            refusal.reason = cause.explained(settings(refusal.tenant))
            return refusal
        }
    }
}
