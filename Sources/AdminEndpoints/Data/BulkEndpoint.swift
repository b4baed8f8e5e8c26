import APIModel
import Admin
import Base
import NodeAPI

/// Endpoints that disconnect many clients, or expire a tenant's sessions or retained messages.
///
/// A request works for `DataLimits.bulkTime`. If work is left then, its response has a cursor with
/// which the caller repeats it. Repeating any part of the work is harmless.
enum BulkEndpoint {
    static let routes = [
        Route("POST /api/v1/disconnect", .operator, .tenant, disconnect),
        Route("POST /api/v1/expire/sessions", .operator, .tenant, expireSessions),
        Route("POST /api/v1/expire/retained", .operator, .tenant, expireRetained),
    ]

    static func expireSessions(_ request: AdminRequest, _ input: Input<SessionExpiryBody>)
        async throws(Problem) -> Output<BulkProgressBody>
    {
        let body = try input.decode()
        let list = AdminList(tenant: try request.tenant(named: body.tenant))
        let idle = body.idleSeconds
        return try await expire(list, body.cursor, request, "idle for \(idle) s") { list in
            { $0.expireSessions(list, idleSeconds: idle, $1) }
        }
    }

    static func expireRetained(_ request: AdminRequest, _ input: Input<RetainedExpiryBody>)
        async throws(Problem) -> Output<BulkProgressBody>
    {
        let body = try input.decode()
        var list = AdminList(tenant: try request.tenant(named: body.tenant))
        list.pattern = Array((body.filter ?? "#").utf8)
        guard list.pattern.count <= UInt16.max else { throw Problem(.filterInvalid) }
        let age = body.ageSeconds
        let subject = "older than \(age) s, filter \(list.pattern.text)"
        return try await expire(list, body.cursor, request, subject) { list in
            { $0.expireRetained(list, ageSeconds: age, $1) }
        }
    }

    private static func expire(
        _ list: AdminList, _ cursor: String?, _ request: AdminRequest, _ subject: String,
        _ step: (AdminList) -> NodeCall<AdminRemoval>
    ) async throws(Problem) -> Output<BulkProgressBody> {
        var list = list
        list.cursor = try PageCursor(cursor).inner
        var total = 0
        defer { request.audit.describe("expired \(total), \(subject)") }
        let end = request.client.limit(DataLimits.bulkTime)
        repeat {
            let (count, next) = try await request.client.call(step(list))
            total += count
            list.cursor = next
        } while !list.cursor.isEmpty && Instant.current < end
        return .json(BulkProgressBody(total, cursor: PageCursor(next: list.cursor)?.text))
    }

    // MARK: Disconnect

    static func disconnect(_ request: AdminRequest, _ input: Input<DisconnectBody>)
        async throws(Problem) -> Output<BulkProgressBody>
    {
        let body = try input.decode()
        var list = AdminList(tenant: try request.tenant(named: body.tenant))
        try body.checkSelection()
        let redirect = try body.redirect()
        var total = 0
        defer { request.audit.describe("disconnected \(total), \(body.selection)") }
        let client = request.client
        if let clientIDs = body.clientIDs {
            let names = clientIDs.map {
                AdminSessionName(tenant: list.tenant, clientID: Array($0.utf8))
            }
            let closed = try await client.map(names) { name throws(Problem) in
                try await disconnect(name, redirect, client)
            }
            total = closed.count { $0 }
            return .json(BulkProgressBody(total, cursor: nil))
        }
        let node = try await body.node?.resolve(client)
        try list.select(
            prefix: body.prefix, user: body.user, address: body.address, node: node,
            code: "memberInvalid")
        var cursor: PageCursor? = try PageCursor(body.cursor)
        let end = client.limit(DataLimits.bulkTime)
        while let position = cursor, Instant.current < end {
            list.cursor = position.inner
            if let node = position.node,
                case .data(.removed(let count, let next))? = try await client.askWorker(
                    .data(.disconnectMatching(list, redirect)), of: node, cursor: list.cursor)
            {
                total += count
                cursor = PageCursor(node: node, inner: next)
                if !next.isEmpty { continue }
            }
            cursor = try await client.cursor(after: position.node, list.search)
        }
        return .json(BulkProgressBody(total, cursor: cursor?.text))
    }

    /// Returns false if the client is not connected.
    private static func disconnect(
        _ name: AdminSessionName, _ redirect: AdminRedirect?, _ client: AdminClient
    ) async throws(Problem) -> Bool {
        guard let owner = try await client.session(name)?.owner else { return false }
        let connection = AdminConnectionName(session: name, token: owner.token)
        let response = await client.ask(
            .data(.disconnect(connection, redirect)), .address(owner.address))
        guard case .refused(let refusal) = response else { return true }
        guard refusal == .notFound || refusal == .moved else { throw Problem(refusal) }
        return false
    }
}

extension DisconnectBody {

    /// The selected clients, for the audit event.
    var selection: String {
        if let clientIDs { return "client IDs " + clientIDs.prefix(20).joined(separator: " ") }
        let conditions = [
            prefix.map { "prefix \($0)" }, user.map { "user \($0)" },
            address.map { "address \($0)" }, node.map { "node \($0)" },
        ].compactMap { $0 }
        return conditions.isEmpty ? "all" : conditions.joined(separator: ", ")
    }

    /// A forgotten or empty member must not select all clients of the tenant.
    func checkSelection() throws(Problem) {
        guard prefix != "" else { throw .member("prefix", "a text that is not empty") }
        guard user != "" else { throw .member("user", "a text that is not empty") }
        let hasConditions = prefix != nil || user != nil || address != nil || node != nil
        guard [clientIDs != nil, hasConditions, all == true].count(where: { $0 }) == 1 else {
            throw .badRequest(
                "memberInvalid",
                "select the clients in exactly one way: with 'clientIDs', with any of 'prefix', "
                    + "'user', 'address' and 'node', or with 'all': true")
        }
        guard let clientIDs else { return }
        guard clientIDs.count <= DataLimits.itemsMax,
            clientIDs.allSatisfy({ $0.utf8.count <= UInt16.max })
        else { throw .member("clientIDs", "a list of at most \(DataLimits.itemsMax) client IDs") }
    }

    func redirect() throws(Problem) -> AdminRedirect? {
        guard let serverReference else {
            guard permanent != true else { throw .missing("serverReference") }
            return nil
        }
        guard
            let redirect = AdminRedirect(isPermanent: permanent == true, reference: serverReference)
        else { throw .member("serverReference", "at most 65,535 bytes without control characters") }
        return redirect
    }
}
