import Base
import Inbox
import Policy

/// Applies the current rules to the messages for the persistent sessions whose ranges this worker
/// leads. See `InboxMachine.screen`.
///
/// It denies only what the session's own node would deny. Whatever it lets pass is checked again
/// at delivery. Owned by one worker, and bounded by `readersMax` and `earlierFilesMax`.
struct QueueScreen {
    private struct Reader {
        /// Nil if nothing can be denied here.
        var rules: CompiledPermissions?
        /// The name for `%u`, unless that is the session's user.
        var name: [UInt8]?
        var safe: UInt8 = 0
    }

    /// The cache is emptied at this size. The rules of each reader are then loaded again.
    private static let readersMax = 1 << 18
    private static let earlierFilesMax = 1_024

    private let hash: TableHash
    private let isClustered: Bool
    /// By a hash of the tenant, and then of all that the permissions depend on. Never iterated.
    private var readers: [UInt64: [UInt64: Reader]] = [:]
    private var readerCount = 0
    /// A busy publisher has many messages in a row for one session.
    private var recent: (key: UInt64, reader: Reader)?
    /// The `AccessTable.fingerprint` of this node's rule file; 0 if it has none.
    private(set) var ruleFile: UInt32?
    private var earlierFiles: [UInt32] = []

    init(hash: TableHash, isClustered: Bool) {
        self.hash = hash
        self.isClustered = isClustered
    }

    /// Nil stands for all tenants. Returns whether another rule file has replaced an earlier one.
    mutating func rulesChanged(for tenants: [TenantName]?, ruleFile new: UInt32) -> Bool {
        recent = nil
        for tenant in tenants ?? [] {
            let key = tenant.bytes.withUnsafeBytes { hash.hash($0) }
            readerCount -= readers.removeValue(forKey: key)?.count ?? 0
        }
        if tenants == nil { removeAll() }
        guard let old = exchange(&ruleFile, with: new), old != new else { return false }
        earlierFiles = earlierFiles.suffix(Self.earlierFilesMax - 1) + [old]
        return true
    }

    private mutating func removeAll() {
        readers = [:]
        readerCount = 0
    }

    /// A denied message may wait only if the denial can be a mistake that ends before the
    /// delivery. Without a backlog, a connected client's message is delivered at once.
    mutating func verdict(
        for session: QueueReader, topic: UnsafeRawBufferPointer, qos: UInt8, _ port: UnownedPort
    ) -> (ReadVerdict, mayWait: Bool) {
        let reader = reader(session, port)
        guard let rules = reader.rules else { return (.allowed, false) }
        return (reader.name ?? []).withUnsafeBytes { name in
            let identity = AccessIdentity(
                client: session.clientID, user: reader.name == nil ? session.user : name,
                tenant: session.tenant, safe: reader.safe)
            let topic = RawSpan(_unsafeBytes: topic)
            if rules.allowsReceive(topic, qos: qos, identity) { return (.allowed, false) }
            let verdict: ReadVerdict = rules.format == .mosquitto ? .filtered : .denied
            if session.isConnected, !session.hasBacklog { return (verdict, false) }
            return (verdict, !rules.filtersRoutinely(topic, qos: qos, identity))
        }
    }

    private mutating func reader(_ session: QueueReader, _ port: UnownedPort) -> Reader {
        let tenant = hash.hash(session.tenant)
        var key = hash.hash(session.clientID, salt: session.isConnected ? tenant : ~tenant)
        key = hash.hash(session.login, salt: hash.hash(session.user, salt: key))
        if let recent, recent.key == key { return recent.reader }
        if let known = readers[tenant]?[key] {
            recent = (key, known)
            return known
        }
        guard port.use({ $0.hasCurrentAccessRules }) else { return Reader() }
        if readerCount >= Self.readersMax { removeAll() }
        let reader = port.use { load(session, $0) }
        readers[tenant, default: [:]][key] = reader
        readerCount += 1
        return reader
    }

    private func load(_ session: QueueReader, _ port: any WorkerPort) -> Reader {
        guard let tenant = TenantName(bytes: RawSpan(_unsafeBytes: session.tenant)),
            let login = try? SessionLogin(
                RawSpan(_unsafeBytes: session.login), tenant: tenant,
                clientID: String(decoding: session.clientID, as: UTF8.self),
                user: String(decoding: session.user, as: UTF8.self)),
            sharesRuleFile(login.ruleFile, isConnected: session.isConnected),
            case .compiled(let rules) = port.permissions(for: login.client),
            rules.allowsConnect, !rules.allowsEveryReceive
        else { return Reader() }
        return login.client.withAccessIdentity(format: rules.format) {
            Reader(
                rules: rules, name: $0.user.elementsEqual(session.user) ? nil : Array($0.user),
                safe: AccessIdentity.safeMask(
                    client: $0.client, user: $0.user, tenant: $0.tenant, format: rules.format))
        }
    }

    /// Nodes may have different rule files. A connection reports each change of its node's file,
    /// but an offline session knows only the file at the time when it left.
    private func sharesRuleFile(_ other: UInt32, isConnected: Bool) -> Bool {
        !isClustered || other == ruleFile || !isConnected && earlierFiles.contains(other)
    }
}
