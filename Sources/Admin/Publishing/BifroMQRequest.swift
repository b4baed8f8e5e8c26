import Base
import FoundationEssentials
import HTTP
import NodeAPI
import NodeServices
import Policy

/// A request to BifroMQ's API, whose parameters are headers.
package struct BifroMQRequest: Sendable {
    /// The errors that an endpoint reports for the node's failures. Others become a `Problem`.
    package typealias Errors = [AdminFailure: BifroMQError]

    /// The headers that say what a change applies to, and who asked for it.
    private static let auditedHeaders: Set<String> = [
        "topic", "topic_filter", "user_id", "client_id", "inbox_id", "expiry_seconds",
        "store_name", "balancer_factory_class", "client_type",
    ]
    /// The maximum number of characters of one header in an audit event.
    private static let auditedLengthMax = 256

    package let base: AdminRequest

    package init(_ base: AdminRequest) { self.base = base }

    package var client: AdminClient { base.client }

    /// The value of `req_id`. A missing or invalid one is replaced by the time, as in BifroMQ.
    package var id: Int64 {
        values("req_id").first.flatMap { Int64($0) }
            ?? Int64(Date.now.timeIntervalSince1970 * 1_000_000)
    }

    // MARK: Headers

    private func values(_ name: String) -> [String] { base.headers.values(name) }

    package func has(_ name: String) -> Bool { !values(name).isEmpty }

    package func optional(_ name: String) throws(BifroMQError) -> String? {
        let values = values(name)
        guard values.count <= 1 else {
            throw BifroMQError(.badRequest, "header appears more than once: \(name)")
        }
        // The HTTP decoder has replaced the bytes that are not UTF-8, so they cannot be recovered.
        if values.first?.unicodeScalars.contains("\u{FFFD}") == true {
            throw BifroMQError(.badRequest, "header is not UTF-8: \(name)")
        }
        return values.first
    }

    package func required(_ name: String) throws(BifroMQError) -> String {
        guard let value = try optional(name) else {
            throw BifroMQError(.badRequest, "header not found: \(name)")
        }
        return value
    }

    /// Returns a required header that is a 32-bit integer.
    package func integer(_ name: String) throws(BifroMQError) -> Int {
        guard let number = Int32(try required(name)) else {
            throw BifroMQError(.badRequest, "header is not a 32-bit integer: \(name)")
        }
        return Int(number)
    }

    /// Returns the tenant in `tenant_id`, if the caller may access it. It has no default.
    package func tenant() throws -> TenantName {
        guard let name = try optional("tenant_id"), !name.isEmpty else {
            throw BifroMQError(.badRequest, detail: "the header tenant_id is missing")
        }
        return try base.tenant(named: name)
    }

    package func describeForAudit() {
        let fields = base.headers.filter { Self.auditedHeaders.contains($0.name) }
        let parts = fields.prefix(Self.auditedHeaders.count).map {
            "\($0.name) '\($0.value.prefix(Self.auditedLengthMax))'"
        }
        base.audit.describe(parts.joined(separator: ", "))
    }

    // MARK: Requests to the node

    /// Sends a request to the node, and throws if it fails.
    @discardableResult
    package func send(
        _ request: NodeRequest, _ target: AdminGateway.Target = .any(0), errors: Errors = [:]
    ) async throws -> AdminResponse {
        try check(await client.ask(request, target), to: request, errors: errors)
    }

    @discardableResult
    package func check(_ response: AdminResponse, to request: NodeRequest, errors: Errors) throws
        -> AdminResponse
    {
        guard case .refused(let failure) = response else { return response }
        throw errors.error(for: failure, Problem(failure, of: request))
    }

    /// Calls a worker, and throws if that fails.
    package func call<Value: Sendable>(
        errors: Errors, _ body: @escaping NodeCall<Value>
    ) async throws -> Value {
        try await client.result(of: body)
            .mapError { errors.error(for: $0, Problem($0)) }.get()
    }
}

extension BifroMQRequest.Errors {
    /// What an endpoint throws for a failure that `problem` explains.
    package func error(for failure: AdminFailure, _ problem: Problem) -> any Error {
        guard let error = self[failure] else { return problem }
        return error.explained(problem.detail)
    }
}
