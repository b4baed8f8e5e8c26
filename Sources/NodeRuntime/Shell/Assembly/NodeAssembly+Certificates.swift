import Base
import EventLoops
import NodeServices
import NodeSetup
import Policy

/// Applies renewed TLS files to the running node. Called by the thread that calls `reload`.
extension NodeAssembly {
    /// Reloads the TLS files that have changed. Call it every `CertificateStore.watchInterval`.
    package func renewCertificates(_ node: NodeHandle) {
        let (isAnyRenewed, errors) = certificates.renewChanged()
        for error in errors {
            report(.reloadFailed(subject: ReloadSubject.certificates, reason: "\(error)"))
        }
        if isAnyRenewed { _ = applyCertificates(node) }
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

    /// Disconnects the clients that the new contexts refuse, and reports the reload.
    func applyCertificates(_ node: NodeHandle) -> NodeEvent {
        node.recheckCertificates()
        for warning in certificates.warnings { environment.log(.warning, warning) }
        let result = report(.reloaded(subject: ReloadSubject.certificates))
        reportExpiringCertificates()
        return result
    }
}
