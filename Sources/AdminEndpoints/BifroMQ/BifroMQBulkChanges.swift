import Admin
import Base
import NodeAPI
import NodeServices
import Policy

/// The operations of BifroMQ's API that remove many of a tenant's connections, sessions or retained
/// messages.
///
/// The node does a bounded part per request. BifroMQ's API has no cursor, so an operation continues
/// until it is complete or the HTTP request's time is nearly over. It is safe to repeat.
enum BifroMQBulkChanges {
    /// The time before the request's deadline at which no further part is started.
    private static let responseMargin = Duration.seconds(1)

    private static let incomplete = BifroMQError(
        .tooManyRequests, detail: "the operation is not complete; repeat the request")
    private static let expiryErrors: BifroMQRequest.Errors = [
        .busy: incomplete, .unavailable: incomplete, .unknown: incomplete,
    ]

    /// `DELETE /retain`: deletes the retained messages that are at least `expiry_seconds` old.
    static func expireRetained(_ request: BifroMQRequest) async throws -> APIResponse {
        var list = AdminList(tenant: try request.tenant())
        list.pattern = Array("#".utf8)
        let age = try seconds(request)
        try await repeatRequest(list, request) { list in
            try await request.call(errors: expiryErrors) {
                $0.expireRetained(list, ageSeconds: age, $1)
            }.cursor
        }
        return .word()
    }

    /// `DELETE /session`: ends the sessions that have been offline for at least `expiry_seconds`.
    static func expireSessions(_ request: BifroMQRequest) async throws -> APIResponse {
        let list = AdminList(tenant: try request.tenant())
        let idle = try seconds(request)
        try await repeatRequest(list, request) { list in
            try await request.call(errors: expiryErrors) {
                $0.expireSessions(list, idleSeconds: idle, $1)
            }.cursor
        }
        return .word()
    }

    /// `DELETE /expireinbox`, the same operation in BifroMQ 2.0, which has no status 429.
    static func expireInboxes(_ request: BifroMQRequest) async throws -> APIResponse {
        do {
            return try await expireSessions(request)
        } catch let error as BifroMQError where error.status == .tooManyRequests {
            throw BifroMQError(.internalServerError, error.detail)
        }
    }

    /// Disconnects the clients of a user on all nodes, or those of all users if `user` is nil.
    static func disconnect(
        user: String?, in tenant: TenantName, _ redirect: AdminRedirect?, _ request: BifroMQRequest
    ) async throws {
        var list = AdminList(tenant: tenant)
        list.search.user = user.map { Array($0.utf8) }
        let nodes = try await BifroMQTopology.nodes(request).map(\.node)
        // A node that does not respond must not keep the clients of the others connected.
        let unfinished = await withTaskGroup(of: NodeID?.self) { [list] group in
            for node in nodes {
                group.addTask {
                    (try? await disconnect(list, on: node, redirect, request)) == nil ? node : nil
                }
            }
            return await group.compactMap { $0 }.reduce(into: [NodeID]()) { $0.append($1) }
        }
        guard unfinished.isEmpty else {
            let names = unfinished.sorted().map(BifroMQTopology.text).joined(separator: ", ")
            throw BifroMQError(
                .internalServerError,
                "clients may still be connected to the nodes \(names); repeat the request")
        }
    }

    private static func disconnect(
        _ list: AdminList, on node: NodeID, _ redirect: AdminRedirect?, _ request: BifroMQRequest
    ) async throws {
        try await repeatRequest(list, request) { list in
            let worker = AdminWorkerCursor(list.cursor)?.worker ?? WorkerIndex(0)
            let address = WorkerAddress(node: node, worker: worker)
            let part = NodeRequest.data(.disconnectMatching(list, redirect))
            let response = await request.client.ask(part, .address(address))
            // The target node has stopped, so its connections no longer exist.
            if response == .refused(.moved) { return [] }
            try request.check(response, to: part, errors: [:])
            guard case .data(.removed(_, let cursor)) = response else {
                throw Problem(.unavailable)
            }
            return cursor
        }
    }

    private static func seconds(_ request: BifroMQRequest) throws -> UInt32 {
        guard let seconds = UInt32(exactly: try request.integer("expiry_seconds")) else {
            throw BifroMQError(
                .badRequest, "Invalid expiry seconds", detail: "expiry_seconds must be at least 0")
        }
        return seconds
    }

    /// Runs `part` with the cursor that it last returned, until that is empty.
    private static func repeatRequest(
        _ list: AdminList, _ request: BifroMQRequest,
        _ part: (AdminList) async throws -> [UInt8]
    ) async throws {
        var list = list
        repeat {
            guard Instant.current + responseMargin < request.client.deadline else {
                throw incomplete
            }
            list.cursor = try await part(list)
        } while !list.cursor.isEmpty
    }
}
