import APIModel
import Admin
import Base
import NodeAPI
import Policy

/// Endpoints for the stored API keys. Only a key's digest is stored, so only the response that
/// creates a key contains it.
enum KeyEndpoint {
    static let routes = [
        Route("GET /api/v1/keys?tenant&limit&cursor", .admin, .tenant, list),
        Route("POST /api/v1/keys?tenant", .admin, .tenant, create),
        Route("GET /api/v1/keys/{name}?tenant", .admin, .tenant, show),
        Route("DELETE /api/v1/keys/{name}?tenant", .admin, .tenant, delete),
    ]

    private static let secretBytes = 32

    private static func subject(_ name: String, _ tenant: TenantName?) -> String {
        "stored key '\(name)' of \(tenant.owner)"
    }

    static func list(_ request: AdminRequest) async throws(Problem) -> Output<Page<KeyBody>> {
        let tenant = try request.tenantOrCluster()
        return try request.page(of: StoredAPIKey.self, in: tenant == nil ? .all : .only(tenant)) {
            KeyBody($0.record, $0.revision, now: .current)
        }
    }

    static func show(_ request: AdminRequest) async throws(Problem) -> Output<KeyBody> {
        let (name, tenant) = (request.parameters[0], try request.tenantOrCluster())
        guard let found = try request.storedConfiguration().apiKey(name, in: tenant) else {
            throw .notFound(subject(name, tenant))
        }
        return .versioned(KeyBody(found.record, found.revision, now: .current), found.revision)
    }

    static func create(_ request: AdminRequest, _ input: Input<KeyRequestBody>)
        async throws(Problem) -> Output<KeyBody>
    {
        _ = try request.tenantOrCluster()
        let body = try input.decode()
        let tenant = try request.tenantOrCluster(inBody: body.tenant)
        try request.caller.requireAccess(ofKeyWith: body.role, tenant: tenant)
        let secret =
            "apus_" + RangeNotation.text(of: SecureRandom.bytes(secretBytes))
        var digest = StoredAPIKey.digest(of: secret)
        if let text = body.sha256 {
            // A tenant that could choose a digest could take over the callers of another key.
            try request.caller.requireCluster("importing a key by its digest")
            digest = try parse(digest: text)
        }
        var key = StoredAPIKey(
            tenant: tenant, name: body.name, role: body.role, digest: digest,
            createdAt: request.wallTime)
        key.expiresAt = try Expiry.time(body.durationSeconds, body.expiresAt, now: key.createdAt)
        guard !key.isExpired(at: key.createdAt) else { throw Expiry.inThePast }
        var warnings: [String] = []
        // Otherwise the holder of a key could extend their own access.
        if let end = request.caller.expiresAt, !key.isExpired(at: end) {
            key.expiresAt = end
            warnings.append("the new key expires together with the key '\(request.caller.name)'")
        }
        let put = try StoredChange.checkedPut(key, if: .absent)
        request.audit.describe("\(subject(key.name, tenant)) with role \(key.role.rawValue)")
        guard let applied = try await request.change([put]) else {
            throw Problem(
                .conflict, "keyExists",
                "\(subject(key.name, tenant)) exists; delete it or choose another name")
        }
        var view = KeyBody(key, applied.revision, now: .current)
        view.key = body.sha256 == nil ? secret : nil
        if request.caller.source == .local {
            warnings.append(
                "this node still serves requests from its own host without a key; set "
                    + "admin.apiKeyFile to require one")
        }
        view.warnings = warnings.nonEmpty
        return applied.response(view)
    }

    static func delete(_ request: AdminRequest) async throws(Problem) -> Output<Never> {
        let (name, tenant) = (request.parameters[0], try request.tenantOrCluster())
        guard TenantName(name) != nil else { throw .notFound(subject(name, tenant)) }
        return try await request.delete(.apiKey(name, in: tenant), subject(name, tenant))
    }

    private static func parse(digest text: String) throws(Problem) -> [UInt8] {
        let digits = text.utf8.compactMap { Character(Unicode.Scalar($0)).hexDigitValue }
        guard digits.count == 64, text.utf8.count == 64 else {
            throw .member("sha256", "64 hexadecimal digits")
        }
        return stride(from: 0, to: 64, by: 2).map { UInt8(digits[$0] << 4 | digits[$0 + 1]) }
    }
}
