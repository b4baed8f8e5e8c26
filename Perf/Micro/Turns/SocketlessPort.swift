import Base
import Broker
import KV
import NodeAPI
import NodeSetup
import Policy

/// A port that keeps nothing per connection. It counts and discards output, and allows everything.
final class SocketlessPort: WorkerPort {
    /// The number of writes to clients.
    private(set) var writeCount = 0
    /// The number of times that a client's permissions were loaded.
    private(set) var permissionCount = 0
    private(set) var adminResponseCount = 0
    var authoriserEpoch: UInt64 = 0
    /// The names that each new `authoriserEpoch` concerns; nil for all.
    var changedNames: [RestrictedName]?
    /// The connections that the worker has closed, and whose end it has not been told yet.
    var closing: [ConnectionKey] = []
    private let scratch = UnsafeMutableRawBufferPointer.allocate(byteCount: 1 << 16, alignment: 16)
    private let authenticator = AnonymousAuthenticator(allowsRemote: true, rule: TenantRule())

    deinit { scratch.deallocate() }

    func claimOutput(_: ConnectionKey, atLeast _: Int) -> UnsafeMutableRawBufferPointer { scratch }

    func commitOutput(_: ConnectionKey, _: UnsafeMutableRawPointer, _ count: Int, sharedCount: Int)
    {
        if count > 0 { writeCount += 1 }
    }

    func close(_ connection: ConnectionKey, afterFlush: Bool) { closing.append(connection) }
    func restrictedNames(since _: UInt64) -> [RestrictedName]? { changedNames }
    func sendAdminResponse(_: UInt64, _: [UInt8]) { adminResponseCount += 1 }

    func permissions(for _: ClientIdentity) -> Permissions {
        permissionCount += 1
        return .everything
    }

    func authenticate(_ request: AuthenticationRequest, token: UInt64) -> AuthenticationResult? {
        authenticator.authenticate(request) { _ in }
    }

    // MARK: Without effect

    var hasCurrentAccessRules: Bool { true }

    func appendShared(_: ConnectionKey, _: SharedBlock, _: Range<Int>) {}
    func sendNow(_: ConnectionKey, _ bytes: UnsafeRawBufferPointer) -> Int { bytes.count }
    func outputCount(_: ConnectionKey) -> Int { 0 }
    func stalledOutputBytes(_: ConnectionKey) -> Int? { nil }
    func watchOutput(_: ConnectionKey) {}
    func openGap(_: ConnectionKey, count: Int) {}
    func isGapNext(_: ConnectionKey) -> Bool { true }
    func fillGap(_: ConnectionKey, _ bytes: UnsafeRawBufferPointer, bufferedMax: Int) -> Int {
        bytes.count
    }
    func pauseInput(_: ConnectionKey) {}
    func resumeInput(_: ConnectionKey) {}
    func deferInput(_: ConnectionKey, _: Bool) {}
    func acknowledgeSegments(_: ConnectionKey) {}
    func hasPeerClosed(_: ConnectionKey) -> Bool { false }
    func hasUnreadInput(_: ConnectionKey) -> Bool { false }
    func setInputLimit(_: ConnectionKey, _: Int) {}
    func backlog(to _: WorkerAddress) -> Int { 0 }
    func mailInTransit(to _: WorkerAddress) -> Int { 0 }
    func nodeWasFenced() {}
    func nodeRegistryChanged(_: NodeRegistry) {}
    func nodeMoved(_: MovedNode) {}
    func ticketSecretsReceived(_: RawSpan) {}
    func restrictedTenants(since _: UInt64) -> [TenantName]? { nil }
    func certificate(of _: ConnectionKey) -> CertificateSummary? { nil }
    func encodedCertificate(of _: ConnectionKey) -> [UInt8]? { nil }
    func listenerName(_: UInt16) -> String { "" }
    func export(_: BackupRequest, ticket: UInt64) -> BackupResponse.Refusal? { .noStore }
    func fill(_: inout MetricsSnapshot) {}

    func authorize(_: AccessAction, of _: ClientIdentity, token: UInt64) -> AccessVerdict? {
        .allowed(needsDeliveryCheck: false)
    }

    func describe(_: ConnectionKey, listener: UInt16) -> ConnectionDetails {
        ConnectionDetails(peer: "", listener: "", isWebSocket: false)
    }

    func continueAuthentication(
        _: any AuthenticationExchange, _: [UInt8], token: UInt64
    ) -> AuthenticationResult? { .notMine }
}
