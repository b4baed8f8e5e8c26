import Policy
import Queues
import SinkRuntime

extension ApusNode {
    /// Creates or replaces a sink of the cluster, and returns when it queues the messages of every
    /// node. The sink is stored, so repeating the call at each start changes nothing.
    /// - Parameter definition: JSON, as for `PUT /api/v1/sinks/{name}`.
    /// - Parameter acceptLoss: Without it, a change that would discard stored messages is refused.
    /// - Throws: `Failure`.
    public func putSink(_ name: String, definition: String, acceptLoss: Bool = false) async throws {
        try await administer {
            _ = try $0.put(
                ConnectorDefinition(.sink, name: name, json: Array(definition.utf8)),
                acceptsLoss: acceptLoss)
        }
    }

    /// Deletes a sink. Without `purge`, that is refused while it has messages or dead letters.
    /// - Throws: `Failure`.
    public func deleteSink(_ name: String, purge: Bool = false) async throws {
        try await administer { try $0.delete(name, purges: purge) }
    }

    /// Queues the dead letters of a sink again, for up to ten seconds. Returns their number.
    /// - Throws: `Failure`.
    @discardableResult
    public func replayDeadLetters(of name: String) async throws -> Int {
        try await administer {
            try $0.deadLetters(of: $0.record(name)).replay(limit: .max).replayed
        }
    }

    /// Deletes the dead letters of a sink. Returns their number.
    /// - Throws: `Failure`.
    @discardableResult
    public func purgeDeadLetters(of name: String) async throws -> Int {
        try await administer { try $0.deadLetters(of: $0.record(name)).purge() }
    }

    /// Queues one tenant's dead letters in a sink for all tenants again. Returns their number.
    /// - Throws: `Failure`.
    @discardableResult
    public func replayDeadLetters(of name: String, tenant: TenantName) async throws -> Int {
        try await administer {
            try $0.deadLetters(of: $0.record(name), tenant: tenant).replay(limit: .max).replayed
        }
    }

    /// Deletes one tenant's dead letters in a sink for all tenants. Returns their number.
    /// - Throws: `Failure`.
    @discardableResult
    public func purgeDeadLetters(of name: String, tenant: TenantName) async throws -> Int {
        try await administer { try $0.deadLetters(of: $0.record(name), tenant: tenant).purge() }
    }

    /// Resumes the sinks, sources and webhooks that `apus restore` has paused, as
    /// `apus ctl cluster resume` does.
    /// - Throws: `Failure`.
    public func resumeAfterRestore() async throws {
        try await administer { try $0.endRestorePause() }
    }

    func administer<Value: Sendable>(
        _ body: @escaping @Sendable (SinkAdministration) throws -> Value
    ) async throws(Failure) -> Value {
        guard let gateway = lifetime.gateway else {
            throw Failure(.unavailable, "the node has stopped")
        }
        do {
            return try await SinkAdministration.run(.sink, on: gateway, body)
        } catch {
            let kind: Failure.Kind =
                switch error.kind {
                case .unavailable, .conflict: .unavailable
                case .unknown: .outcomeUnknown
                case .definitionInvalid, .queryInvalid: .configuration
                case .notFound, .conditionFailed, .notEmpty, .wouldDiscard, .quotaExceeded: .refused
                }
            throw Failure(kind, error.description)
        }
    }
}
