import APIModel
import Base
import HTTP
import MQTT
import NodeAPI
import NodeServices

/// Endpoints that publish many messages, and that publish with an idempotency key.
package enum BatchEndpoint {
    package static let routes = [
        Route("POST /api/v1/publish/batch", .operator, .tenant, publishBatch),
        Route("PUT /api/v1/messages/{idempotencyKey}", .operator, .tenant, put),
    ]

    static func put(_ request: AdminRequest, _ input: Input<PublishBody>) async throws(Problem)
        -> Output<KeyedOutcomeBody>
    {
        let publish = try AdminPublish(try input.decode(), request)
        let key = try key(request.parameters[0])
        request.audit.describe("topic \(publish.message.topic.text)")
        let outcome = try await publishOnce(publish, key: key, request.client)
        return .json(KeyedOutcomeBody(outcome: outcome))
    }

    /// Nothing is published unless the whole body is well-formed and the caller may publish in all
    /// its tenants. After that, each message succeeds or fails by itself.
    static func publishBatch(_ request: AdminRequest, _ input: Input<BatchBody>)
        async throws(Problem) -> Output<BatchResultBody>
    {
        let body = try input.decode()
        guard (1...DataLimits.itemsMax).contains(body.messages.count) else {
            throw .member("messages", "a list of 1 to \(DataLimits.itemsMax) messages")
        }
        let publishes = try body.publishes(request)
        let key = try key(of: request, inBody: body.idempotencyKey)
        let client = request.client
        let end = client.limit(DataLimits.batchTime)
        var results: [PublishResult] = []
        while results.count < publishes.count, Instant.current < end {
            let next = publishes[results.count...].prefix(
                key == nil ? client.window : DataLimits.concurrency)
            if let key {
                results += try await publishOnce(next, batchKey: key, client)
            } else {
                results += await PublishEndpoint.send(next, client).map(PublishResult.init)
            }
        }
        let late = Problem(
            .serviceUnavailable, "notAttempted", "the batch took too long; send this message again")
        results += publishes[results.count...].map { _ in PublishResult(late) }
        let failed = results.count { $0.error != nil }
        request.audit.describe("\(results.count) messages, \(failed) failed")
        return .json(BatchResultBody(results: results, failed: failed))
    }

    /// Returns the key in the `Idempotency-Key` header or in the body, if there is one.
    static func key(of request: AdminRequest, inBody: String? = nil) throws(Problem) -> [UInt8]? {
        let inHeader = request.headers.values("idempotency-key")
        let texts = Set(inHeader + [inBody].compactMap { $0 })
        guard texts.count <= 1 else {
            throw .badRequest(
                "idempotencyKeyInvalid", "the request has different idempotency keys; send one")
        }
        return try texts.first.map(key)
    }

    private static func key(_ text: String) throws(Problem) -> [UInt8] {
        let key = Array(text.utf8)
        guard (1...DataLimits.idempotencyKeyBytesMax).contains(key.count),
            key.allSatisfy({ (0x20...0x7E).contains($0) })
        else {
            throw .badRequest(
                "idempotencyKeyInvalid",
                "an idempotency key must be 1 to \(DataLimits.idempotencyKeyBytesMax) printable "
                    + "ASCII characters, such as a UUID")
        }
        return key
    }

    /// Publishes the first messages, up to the first repeated topic, concurrently. Each key selects
    /// its own outbox, so two concurrent messages on one topic could be reordered.
    private static func publishOnce(
        _ publishes: ArraySlice<AdminPublish>, batchKey: [UInt8], _ client: AdminClient
    ) async throws(Problem) -> [PublishResult] {
        var topics: Set<[UInt8]> = []
        let indices = publishes.indices.prefix {
            topics.insert(publishes[$0].message.topic).inserted
        }
        return try await client.map(Array(indices)) { index in
            do throws(Problem) {
                // A caller's key cannot contain the zero byte.
                let key = batchKey + [0] + Array(String(index).utf8)
                return PublishResult(
                    outcome: try await publishOnce(publishes[index], key: key, client))
            } catch {
                return PublishResult(error)
            }
        }
    }

    /// The responses for a complete fan-out.
    private static let keyedOutcomes: [AdminKeyedOutcome: String] = [
        .delivered: PublishEndpoint.Outcome.delivered.rawValue,
        .noMatchingSubscribers: PublishEndpoint.Outcome.noMatchingSubscribers.rawValue,
        .dropped: PublishEndpoint.Outcome.dropped.rawValue, .complete: "accepted",
    ]

    /// Stores the message with its key, and waits until the fan-out is complete.
    static func publishOnce(
        _ publish: AdminPublish, key: [UInt8], _ client: AdminClient
    ) async throws(Problem) -> String {
        let worker = BucketHash.hash(key)
        let stored = try await client.data(
            .publishOnce(publish, key: key, fingerprint: publish.message.fingerprint), .any(worker))
        if stored == .keyed(.keyReused) {
            throw Problem(
                .unprocessableContent, "idempotencyKeyReused",
                "the idempotency key belongs to a different message; use a new key for each message"
            )
        }
        if stored == .keyed(.keysFull) {
            throw Problem.quota("the tenant has too many recent idempotency keys; retry later")
                .retryAfterOneSecond
        }
        var pause = Duration.milliseconds(1)
        while true {
            // The message is stored, so no failure from here on means that it had no effect.
            let state = await client.result(worker: worker) {
                $0.publishState(publish.tenant, key: key, $1)
            }
            if case .success(let state) = state, let outcome = keyedOutcomes[state] {
                return stored == .keyed(.stored) ? outcome : "duplicate"
            }
            if state == .success(.queueFull) {
                throw Problem(ReasonCode.quotaExceeded, isRetained: false)
            }
            guard Instant.current < client.deadline else { throw Problem(.unknown) }
            await client.pause(pause)
            pause = min(pause * 2, AdminLimits.pollInterval)
        }
    }
}

extension BatchBody {
    fileprivate func publishes(_ request: AdminRequest) throws(Problem) -> [AdminPublish] {
        var publishes: [AdminPublish] = []
        publishes.reserveCapacity(messages.count)
        for (index, message) in messages.enumerated() {
            do throws(Problem) {
                publishes.append(try AdminPublish(message, request))
            } catch {
                var problem = error
                problem.detail = "messages[\(index)]: \(error.detail); nothing was published"
                throw problem
            }
        }
        return publishes
    }
}

extension PublishResult {
    fileprivate init(_ result: Result<PublishEndpoint.Outcome, Problem>) {
        switch result {
        case .success(let outcome): self.init(outcome: outcome.rawValue)
        case .failure(let problem): self.init(problem)
        }
    }

    fileprivate init(_ problem: Problem) {
        self.init(status: problem.status.code, code: problem.code, detail: problem.detail)
    }
}
