import Base
import KV
import NodeAPI
import Policy

/// Identifies a connection in Core. The shell assigns the key at accept. It includes the
/// registration number, so a stale key is harmless.
package struct ConnectionKey: Hashable, Sendable {
    package var rawValue: UInt64
    package init(_ rawValue: UInt64) { self.rawValue = rawValue }
    package static let none = ConnectionKey(0)
}

/// The effects that a worker's Core can request: operations on its connections, and calls to
/// authenticators. There are two conformers, the worker's loop and the simulator.
///
/// A call with the key of a closed connection does nothing. All calls are made on the worker's
/// loop.
package protocol WorkerPort: AnyObject {
    /// Returns memory for at least `count` bytes of output, which the worker owns until
    /// `commitOutput`. No other output call for the connection may be made in between.
    func claimOutput(
        _ connection: ConnectionKey, atLeast count: Int
    ) -> UnsafeMutableRawBufferPointer
    /// Commits the first `count` claimed bytes, beginning at `start`, as output. The final
    /// `sharedCount` bytes of the last packet follow through `sendNow` or `appendShared`.
    func commitOutput(
        _ connection: ConnectionKey, _ start: UnsafeMutableRawPointer, _ count: Int,
        sharedCount: Int)
    /// Sends part of a shared block by reference. The port retains the block.
    func appendShared(_ connection: ConnectionKey, _ block: SharedBlock, _ part: Range<Int>)
    /// Sends the committed output and then `bytes` at once, if the connection allows it. Returns
    /// how many of `bytes` were sent. The rest must follow through `appendShared`.
    func sendNow(_ connection: ConnectionKey, _ bytes: UnsafeRawBufferPointer) -> Int
    /// The number of output bytes that the peer has not yet accepted.
    func outputCount(_ connection: ConnectionKey) -> Int

    /// The memory of that output apart from shared blocks, or nil unless it waits for the peer.
    func stalledOutputBytes(_ connection: ConnectionKey) -> Int?
    /// The further output that the kernel holds. Costs a system call.
    func kernelOutputCount(_ connection: ConnectionKey) -> Int
    /// Has the worker's `outputDrained` called once, after a send that leaves little output.
    func watchOutput(_ connection: ConnectionKey)

    /// Leaves a gap for the `sharedCount` bytes of the last commit. Later output waits behind it.
    func openGap(_ connection: ConnectionKey, count: Int)
    /// Whether all output before the gap has been sent.
    func isGapNext(_ connection: ConnectionKey) -> Bool
    /// Supplies the gap's next bytes, and returns how many were taken: those that can be sent at
    /// once, and up to `bufferedMax` more.
    func fillGap(_ connection: ConnectionKey, _ bytes: UnsafeRawBufferPointer, bufferedMax: Int)
        -> Int

    /// Closes now, or once everything appended has been sent.
    func close(_ connection: ConnectionKey, afterFlush: Bool)
    /// Pause and resume the delivery of input. Bytes that arrived during the pause are delivered on
    /// resume.
    func pauseInput(_ connection: ConnectionKey)
    func resumeInput(_ connection: ConnectionKey)
    /// Lets input wait for the next wake-up, which then comes within a millisecond.
    func deferInput(_ connection: ConnectionKey, _ isDeferred: Bool)
    /// Has TCP acknowledge the input at once. Costs a system call.
    func acknowledgeSegments(_ connection: ConnectionKey)
    /// Whether the client has sent bytes that wait for their turn to be read. May cost a system
    /// call.
    func hasUnreadInput(_ connection: ConnectionKey) -> Bool
    /// Whether the client has closed or reset the connection, even behind unread input. Costs a
    /// system call.
    func hasPeerClosed(_ connection: ConnectionKey) -> Bool
    /// The memory for TLS that a connection of a listener takes. It must never change.
    func tlsBytes(ofListener listener: UInt16, isCompact: Bool) -> Int
    /// Whether the connection uses TLS, and will not become compact.
    func staysWithOpenSSL(_ connection: ConnectionKey) -> Bool
    /// The certificate that TLS has verified. It is parsed for each call.
    func certificate(of connection: ConnectionKey) -> CertificateSummary?
    /// Its DER, which costs far less.
    func encodedCertificate(of connection: ConnectionKey) -> [UInt8]?
    /// Sets the size of the largest incomplete packet that may be buffered.
    func setInputLimit(_ connection: ConnectionKey, _ byteCount: Int)
    /// The bytes of mail from earlier turns that this worker's loop still holds, because the ring
    /// to the destination is full or its node has not acknowledged them.
    func backlog(to address: WorkerAddress) -> Int
    /// The bytes of mail from earlier turns that the destination has not handled yet, wherever they
    /// are. For another node, this counts the mail to all its workers.
    func mailInTransit(to address: WorkerAddress) -> Int

    /// The cluster has fenced this node's epoch, or a range has lost writes of that epoch. The node
    /// must start a new epoch before it can serve again.
    func nodeWasFenced()
    /// Reports a change of the cluster's members or their addresses.
    func nodeRegistryChanged(_ nodeRegistry: NodeRegistry)
    /// Reports that a node has completed a handshake from a new address, which the node registry
    /// may not list yet.
    func nodeMoved(_ moved: MovedNode)
    /// Passes on the secrets of TLS session tickets that another node has sent.
    func ticketSecretsReceived(_ encoded: RawSpan)
    /// Returns a client's permissions.
    func permissions(for client: ClientIdentity) -> Permissions
    /// False until a node that has just started has the cluster's users, rules and bans.
    var hasCurrentAccessRules: Bool { get }
    /// Whether any tenant has rules. It changes only with `authoriserEpoch`.
    var hasAccessRules: Bool { get }
    /// Increases when the access rules change.
    var authoriserEpoch: UInt64 { get }
    /// The tenants whose rules have changed since `authoriserEpoch` was `epoch`, or nil for all.
    func restrictedTenants(since epoch: UInt64) -> [TenantName]?
    /// The same for the clients within those tenants.
    func restrictedNames(since epoch: UInt64) -> [RestrictedName]?
    /// Asks the authorizer whether a client may perform an action. Returns the verdict, or returns
    /// nil and calls the worker's `completeAuthorization(token)` in a later turn.
    func authorize(
        _ action: AccessAction, of client: ClientIdentity, token: UInt64
    ) -> AccessVerdict?
    /// Returns the details of a connection that are known only outside Core.
    func describe(_ connection: ConnectionKey, listener: UInt16) -> ConnectionDetails
    func listenerName(_ listener: UInt16) -> String
    /// Sends the response to an admin request.
    func sendAdminResponse(_ ticket: UInt64, _ response: [UInt8])
    /// The same for the response that each message of a batch gets. It need not be encoded.
    func sendPublishOutcome(_ ticket: UInt64, _ outcome: AdminPublishOutcome)
    /// The call whose ticket has arrived in the mailbox.
    func takeCall(_ ticket: UInt64) -> ((any NodeControl) -> Void)?
    /// What the reader of a sink's queue on this node has last reported; empty if there is none.
    func connectorReport(of queue: [UInt8]) -> [UInt8]
    /// Nil if the process does not keep this journal.
    func journal(_ topic: JournalEntry.Topic) -> NodeJournal?

    /// Tells to which tenant a refused login belongs.
    var accessInspector: AccessInspector? { get }

    /// Starts the part of a backup request that reads the state store, or returns why it cannot.
    /// The result arrives as the admin request `completed`, with the same ticket.
    func export(_ request: BackupRequest, ticket: UInt64) -> BackupResponse.Refusal?
    /// Adds the loop's own counters to a worker's metrics snapshot.
    func fill(_ snapshot: inout MetricsSnapshot)
    /// Authenticates a client. Returns the result, or returns nil and calls the worker's
    /// `completeAuthentication(token)` in a later turn.
    func authenticate(_ request: AuthenticationRequest, token: UInt64) -> AuthenticationResult?
    /// The next step of an enhanced authentication.
    func continueAuthentication(
        _ exchange: any AuthenticationExchange, _ data: [UInt8], token: UInt64
    ) -> AuthenticationResult?
}

extension WorkerPort {
    package func sendPublishOutcome(_ ticket: UInt64, _ outcome: AdminPublishOutcome) {
        sendAdminResponse(ticket, AdminResponse.published(outcome).encoded)
    }

    package func takeCall(_ ticket: UInt64) -> ((any NodeControl) -> Void)? { nil }
    package func connectorReport(of queue: [UInt8]) -> [UInt8] { [] }
    package func journal(_ topic: JournalEntry.Topic) -> NodeJournal? { nil }
    package func tlsBytes(ofListener listener: UInt16, isCompact: Bool) -> Int { 0 }
    package func staysWithOpenSSL(_ connection: ConnectionKey) -> Bool { false }
    package var accessInspector: AccessInspector? { nil }
    package func kernelOutputCount(_ connection: ConnectionKey) -> Int { 0 }
    package var hasAccessRules: Bool { accessInspector?.hasRules == true }
}

/// The details of a connection that are known only outside Core.
package struct ConnectionDetails: Equatable, Sendable {
    /// The peer's address and port; empty if unknown.
    package var peer: String
    package var listener: String
    package var isWebSocket: Bool

    package init(peer: String, listener: String, isWebSocket: Bool) {
        self.peer = peer
        self.listener = listener
        self.isWebSocket = isWebSocket
    }
}
