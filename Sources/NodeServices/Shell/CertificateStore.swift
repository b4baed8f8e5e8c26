import Base
import EventLoops
import NodeSetup
import Policy

/// The TLS contexts of all TLS listeners, loaded from their files at startup, on each reload, and
/// when the files change.
///
/// A reload replaces all contexts, or none if any file is invalid. Existing connections keep the
/// context that they started with; see `NodeHandle.recheckCertificates`. Used by the thread that
/// starts and reloads the node.
///
/// A conflict with `tenancy.map` is reported, but keeps no file from taking effect, because a new
/// CRL must not wait for it. The CA keeps its tenant meanwhile: see `mapped`.
package final class CertificateStore {
    private struct Entry {
        var listener: ListenerConfiguration
        let contexts: TLSContextStore
        /// Outlives the context, so that clients can resume TLS sessions after a reload.
        let ticketKeys: TLSTicketKeys
        var files: FileWatch
    }

    /// How often `renewChanged` is to be called.
    package static let watchInterval = Duration.seconds(2)

    private var entries: [Entry] = []
    /// The last map without a conflict.
    private var tenants: AuthorityTenants
    /// The certificates of the CA files that a map has named since the start, oldest first. Each
    /// still names its CA after a renewal has replaced it. Bounded by the entries of those maps.
    private var mapped: [ListedAuthority] = []
    /// The secrets of all listeners' session tickets.
    package let ticketSecrets = TLSTicketSecrets()
    private var expiries: [TLSContext.Expiry] { contexts.flatMap(\.current.expiries) }
    private var authorities: [ListedAuthority] { contexts.flatMap(\.current.clientAuthorities) }
    /// Warnings for the operator about the certificates currently in use.
    package var warnings: [String] {
        contexts.flatMap(\.current.warnings) + tenants.warnings(listings)
    }

    /// Judges bans by the CAs currently in use.
    package var banCheck: CertificateBanCheck {
        CertificateBanCheck(authorities, tenants)
    }

    /// Loads the files of every TLS listener.
    package init(
        _ listeners: [ListenerConfiguration], tenants: AuthorityTenants = AuthorityTenants()
    ) throws(TLSError) {
        self.tenants = tenants
        for listener in listeners where listener.usesTLS {
            let ticketKeys = TLSTicketKeys(ticketSecrets, listener: listener.name)
            let files = FileWatch(listener.tlsFiles)
            let context = try TLSContext.server(
                TLSServerOptions(listener), ticketKeys: ticketKeys)
            entries.append(
                Entry(
                    listener: listener, contexts: TLSContextStore(context),
                    ticketKeys: ticketKeys, files: files))
        }
        try adopt(tenants)
    }

    package convenience init(_ configuration: Configuration) throws(TLSError) {
        try self.init(
            configuration.listeners, tenants: AuthorityTenants(configuration.tenancy.rule))
    }

    /// Takes a new `tenancy.map`. Throws if it contradicts the CA files in use.
    package func adopt(_ tenants: AuthorityTenants) throws(TLSError) {
        try tenants.check(listings)
        _ = try tenants.tenants(of: mapped + authorities)
        self.tenants = tenants
        rememberMapped()
    }

    private var listings: [AuthorityTenants.Listing] {
        entries.map { ($0.listener.name, $0.contexts.current.clientAuthorities) }
    }

    private func rememberMapped() {
        var known = Set(mapped.map(\.fingerprint))
        mapped += authorities.filter { tenants.names($0) && known.insert($0.fingerprint).inserted }
    }

    /// What the operator must correct in `tenants` before a restart, which forgets `mapped`.
    private func conflict(with tenants: AuthorityTenants) -> TLSError? {
        do {
            try tenants.check(listings, former: mapped)
            return nil
        } catch {
            return TLSError(
                file: error.file, problem: error.problem,
                remedy: error.remedy + "; the new TLS files are in effect, and the CA keeps its "
                    + "tenant, but only until the node restarts")
        }
    }

    package var isEmpty: Bool { entries.isEmpty }

    package var watchesFiles: Bool { entries.contains(where: \.listener.watchesCertificates) }

    package var contexts: [TLSContextStore] { entries.map(\.contexts) }

    package func context(of listener: String) -> TLSContextStore? {
        entries.first { $0.listener.name == listener }?.contexts
    }

    /// One event for each certificate or CRL that expires soon. For one that has already expired,
    /// the number of days is negative.
    package func expiring(_ now: WallTime) -> [NodeEvent] {
        due(now).map { .certificateExpiring(path: $0.expiry.path, days: $0.days) }
    }

    /// One sentence for each certificate or CRL that is still valid and expires soon.
    package func expiryNotices(_ now: WallTime) -> [String] {
        due(now).filter { $0.days >= 0 }.map { expiry, days in
            "\(expiry.path): the \(expiry.subject) expires "
                + (days == 0 ? "within a day" : "in less than \(days + 1) days")
        }
    }

    private func due(_ now: WallTime) -> [(expiry: TLSContext.Expiry, days: Int)] {
        expiries.compactMap { expiry in
            let left = Int64(clamping: expiry.at.milliseconds) - Int64(clamping: now.milliseconds)
            let days = Int((Double(left) / 86_400_000).rounded(.down))
            return days <= expiry.noticeDays ? (expiry, days) : nil
        }
    }

    /// Reloads the files. Only a listener's files, ciphers and groups are updated; its other
    /// options, and new listeners, require a restart. Returns their conflict with `tenants`.
    package func reload(_ listeners: [ListenerConfiguration], tenants: AuthorityTenants)
        throws(TLSError) -> TLSError?
    {
        var fresh: [TLSContext] = []
        var changed = entries
        for index in changed.indices {
            if let said = listeners.first(where: {
                $0.name == changed[index].listener.name && $0.usesTLS
            }) {
                changed[index].listener.certificates = said.certificates
                changed[index].listener.intermediates = said.intermediates
                changed[index].listener.keys = said.keys
                changed[index].listener.authorities = said.authorities
                changed[index].listener.revocationLists = said.revocationLists
                changed[index].listener.keyPasswordFile = said.keyPasswordFile
                changed[index].listener.ciphers = said.ciphers
                changed[index].listener.cipherSuites = said.cipherSuites
                changed[index].listener.groups = said.groups
            }
            changed[index].files = FileWatch(changed[index].listener.tlsFiles)
            fresh.append(
                try TLSContext.server(
                    TLSServerOptions(changed[index].listener),
                    ticketKeys: changed[index].ticketKeys))
        }
        entries = changed
        for (entry, context) in zip(entries, fresh) {
            entry.contexts.replace(with: context, formerAuthorities: mapped)
        }
        rememberMapped()
        let conflict = conflict(with: tenants)
        if conflict == nil { self.tenants = tenants }
        return conflict
    }

    /// Reloads each listener whose files have changed. One with an invalid file keeps its context.
    package func renewChanged() -> (isAnyRenewed: Bool, errors: [TLSError], conflict: TLSError?) {
        var (isAnyRenewed, errors) = (false, [TLSError]())
        for (index, entry) in entries.enumerated() where entry.listener.watchesCertificates {
            guard entries[index].files.poll() else { continue }
            let files = FileWatch(entry.listener.tlsFiles)
            do throws(TLSError) {
                let options = try TLSServerOptions(entry.listener)
                entry.contexts.replace(
                    with: try .server(options, ticketKeys: entry.ticketKeys),
                    formerAuthorities: mapped)
                entries[index].files = files
                isAnyRenewed = true
            } catch {
                if !errors.contains(error) { errors.append(error) }
            }
        }
        guard isAnyRenewed else { return (false, errors, nil) }
        rememberMapped()
        return (true, errors, conflict(with: tenants))
    }
}
