import COpenSSL

/// The certificates of its issuer for which a CRL is complete: its Issuing Distribution Point
/// (RFC 5280, 5.2.5). A CRL without that extension covers all of them.
struct RevocationScope: Equatable {
    /// The names of the distribution point, in DER. A covered certificate names one of them.
    private var points: Set<[UInt8]> = []
    private var coversDevices = true
    private var coversAuthorities = true
    /// Describes a kind of scope that is not supported.
    private(set) var unsupported: String?

    init(of list: OpaquePointer) {
        guard X509_CRL_get_ext_by_NID(list, NID_issuing_distribution_point, -1) >= 0 else { return }
        guard
            let point = X509_CRL_get_ext_d2i(list, NID_issuing_distribution_point, nil, nil)?
                .assumingMemoryBound(to: ISSUING_DIST_POINT.self)
        else {
            unsupported = "has a malformed Issuing Distribution Point"
            return
        }
        defer { ISSUING_DIST_POINT_free(point) }
        points = Set(Self.fullNames(point.pointee.distpoint))
        coversDevices = point.pointee.onlyCA <= 0
        coversAuthorities = point.pointee.onlyuser <= 0
        if point.pointee.indirectCRL > 0 {
            unsupported = "is an indirect CRL"
        } else if point.pointee.onlysomereasons != nil {
            unsupported = "covers only some reasons for revocation"
        } else if point.pointee.onlyattr > 0 {
            unsupported = "covers only attribute certificates"
        } else if point.pointee.distpoint != nil, points.isEmpty {
            unsupported = "names its distribution point relative to its issuer"
        }
    }

    /// `named` is the result of `points(of:)` for the certificate.
    func covers(_ certificate: OpaquePointer, named: [[UInt8]]) -> Bool {
        let isAuthority = X509_get_extension_flags(certificate) & UInt32(EXFLAG_CA) != 0
        return (isAuthority ? coversAuthorities : coversDevices)
            && (points.isEmpty || named.contains(where: points.contains))
    }

    /// The names of the distribution points that a certificate gives for all reasons, in DER.
    static func points(of certificate: OpaquePointer) -> [[UInt8]] {
        guard
            let all = OpaquePointer(
                X509_get_ext_d2i(certificate, NID_crl_distribution_points, nil, nil))
        else { return [] }
        defer { CRL_DIST_POINTS_free(all) }
        return OpenSSLStack.elements(of: all).flatMap { element in
            let point = UnsafePointer<DIST_POINT>(element).pointee
            return point.reasons == nil ? fullNames(point.distpoint) : []
        }
    }

    /// The value of `DIST_POINT_NAME.type` for full names.
    private static let fullNameType: Int32 = 0

    private static func fullNames(_ point: UnsafeMutablePointer<DIST_POINT_NAME>?) -> [[UInt8]] {
        guard let point, point.pointee.type == fullNameType else { return [] }
        return OpenSSLStack.elements(of: point.pointee.name.fullname).compactMap { name in
            [UInt8](encodedBy: { i2d_GENERAL_NAME(UnsafePointer<GENERAL_NAME>(name), $0) })
        }
    }
}
