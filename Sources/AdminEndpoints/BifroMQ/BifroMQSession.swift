import Admin
import NodeAPI
import NodeServices
import Policy

/// A session that a request to BifroMQ's API names.
///
/// BifroMQ identifies a session by user and client ID, and Apus by client ID alone. A request
/// therefore finds the session of its client ID only if that session belongs to its user.
struct BifroMQSession: Sendable {
    /// The maximum number of slashes in an `inbox_id` that are tried as the end of the user name.
    private static let separatorsMax = 8

    let name: AdminSessionName
    let record: AdminSession

    /// The session's connection and its worker. Nil if the session is offline.
    var connection: (name: AdminConnectionName, worker: AdminGateway.Target)? {
        record.owner.map {
            (AdminConnectionName(session: name, token: $0.token), .address($0.address))
        }
    }

    /// The value that names this session in the header `inbox_id`.
    var inboxID: String { "\(record.user.text)/\(name.clientID.text)" }

    /// Finds the session that the headers `user_id` and `client_id` name.
    static func find(
        _ request: BifroMQRequest, in tenant: TenantName, errors: BifroMQRequest.Errors = [:]
    ) async throws -> BifroMQSession? {
        let user = Array(try request.required("user_id").utf8)
        let clientID = Array(try request.required("client_id").utf8)
        return try await find(
            AdminSessionName(tenant: tenant, clientID: clientID), user: user, request,
            errors: errors)
    }

    /// Finds the session that `USER/CLIENT` names. Both parts may contain slashes.
    static func find(inboxID: String, in tenant: TenantName, _ request: BifroMQRequest)
        async throws -> BifroMQSession?
    {
        let bytes = Array(inboxID.utf8)
        let separators = bytes.indices.filter { bytes[$0] == UInt8(ascii: "/") }
        for index in separators.prefix(separatorsMax) {
            let name = AdminSessionName(tenant: tenant, clientID: Array(bytes[(index + 1)...]))
            if let session = try await find(name, user: Array(bytes[..<index]), request) {
                return session
            }
        }
        return nil
    }

    /// Finds a session. If `user` is nil, it may belong to any user.
    static func find(
        _ name: AdminSessionName, user: [UInt8]?, _ request: BifroMQRequest,
        errors: BifroMQRequest.Errors = [:]
    ) async throws -> BifroMQSession? {
        guard !name.clientID.isEmpty else { return nil }
        let result = await request.client.result { $0.session(name, $1) }
        guard result.failure != .notFound else { return nil }
        let record = try result.mapError { errors.error(for: $0, Problem($0)) }.get()
        return user == nil || user == record.user ? BifroMQSession(name: name, record: record) : nil
    }
}

extension BifroMQError {
    static let notConnected = BifroMQError(
        .notFound, detail: "no client with this client_id is connected as this user_id")
}
