import Base
import EventLoops
import NodeServices
import NodeSetup
import Policy

/// Applies renewed TLS files to the running node. Called by the thread that calls `reload`.
extension NodeAssembly {
    /// Reloads the TLS files that have changed. Call it every `CertificateStore.watchInterval`.
    package func renewCertificates(_ node: NodeHandle) {
        let (isAnyRenewed, errors, conflict) = certificates.renewChanged()
        for error in errors {
            report(.reloadFailed(subject: ReloadSubject.certificates, reason: "\(error)"))
        }
        if isAnyRenewed { _ = applyCertificates(node, conflict: conflict) }
    }

    func reloadCertificates(_ configuration: Configuration, _ node: NodeHandle) -> NodeEvent {
        do {
            let conflict = try certificates.reload(
                configuration.listeners, tenants: AuthorityTenants(configuration.tenancy.rule))
            return applyCertificates(node, conflict: conflict)
        } catch {
            return report(.reloadFailed(subject: ReloadSubject.certificates, reason: "\(error)"))
        }
    }

    /// Throws if `tenancy.map` contradicts the CA files. As with a broken file of access control,
    /// only revocations take effect then.
    func adoptAuthorityTenants(_ configuration: Configuration) throws(TLSError) {
        do {
            try certificates.adopt(AuthorityTenants(configuration.tenancy.rule))
        } catch {
            access.reloadRevocations(configuration)
            throw error
        }
    }

    /// Logs the certificates in the ban file whose bans keep nobody out.
    func reviewCertificateBans(_ configuration: Configuration) {
        let bans = access.inspector.fileBans
        for warning in certificates.banCheck.warnings(about: bans, configuration) {
            environment.log(.warning, warning)
        }
    }

    /// Disconnects the clients that the new contexts refuse, and reports the reload. A conflict
    /// with `tenancy.map` is reported as a failure, so that it is corrected before a restart.
    private func applyCertificates(_ node: NodeHandle, conflict: TLSError?) -> NodeEvent {
        node.recheckCertificates()
        for warning in certificates.warnings { environment.log(.warning, warning) }
        let subject = ReloadSubject.certificates
        let result = report(
            conflict.map { .reloadFailed(subject: subject, reason: "\($0)") }
                ?? .reloaded(subject: subject))
        reportExpiringCertificates()
        return result
    }
}
