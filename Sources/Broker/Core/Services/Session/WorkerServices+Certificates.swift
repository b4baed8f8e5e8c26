import Base
import Policy

/// Reads the certificate of a connection.
extension WorkerServices {
    func certificate(of session: SessionHandle) -> CertificateSummary? {
        guard sessions.certificates[session.index] != nil else { return nil }
        return port.certificate(of: session.pointee.connection)
    }

    /// The fingerprints that a will or a delayed message of the connection stores.
    func storedCertificate(of session: SessionHandle) -> [CertificateFingerprint] {
        guard sessions.certificates[session.index] != nil,
            sendBuffer.versions.active.storesWholeIdentity,
            let der = port.encodedCertificate(of: session.pointee.connection)
        else { return [] }
        return CertificateFingerprint.all(of: der)
    }

    /// The ban of the connection's certificate, if it has one.
    func certificateBan(of session: SessionHandle) -> StoredBan? {
        guard sessions.certificates[session.index] != nil,
            let stored = options.configurationStore?.snapshot, stored.count(of: .ban) > 0,
            let der = port.encodedCertificate(of: session.pointee.connection)
        else { return nil }
        return stored.ban(
            ofCertificate: der, in: tenants[session.pointee.tenant].pointee.name, wallTime)
    }
}
