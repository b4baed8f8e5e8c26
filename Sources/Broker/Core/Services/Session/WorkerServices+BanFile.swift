import Base
import Policy

/// Applies the `certificate` lines of the ban file, which a `ClientIdentity` cannot match.
extension WorkerServices {
    func banFileNamesCertificate(of session: SessionHandle) -> Bool {
        guard sessions.certificates[session.index] != nil else { return false }
        return banFileNamesCertificate(in: session.pointee.tenant) {
            port.encodedCertificate(of: session.pointee.connection).map(CertificateFingerprints.all)
                ?? []
        }
    }

    func banFileNamesCertificate(in tenant: TenantSlot, fingerprints: () -> [[UInt8]]) -> Bool {
        port.accessInspector?.fileBans.bansCertificate(
            in: tenants[tenant].pointee.name, wallTime, fingerprints: fingerprints) == true
    }
}
