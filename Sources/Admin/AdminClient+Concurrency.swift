import Base
import NodeAPI
import NodeServices

/// Runs the many requests of one search or bulk change.
extension AdminClient {
    /// Maps the items with at most `DataLimits.concurrency` calls in flight, and keeps their order.
    package func map<Item: Sendable, Value: Sendable>(
        _ items: [Item], _ body: @escaping @Sendable (Item) async throws(Problem) -> Value
    ) async throws(Problem) -> [Value] {
        var values: [Value] = []
        for start in stride(from: 0, to: items.count, by: DataLimits.concurrency) {
            let results = await withTaskGroup(of: (Int, Result<Value, Problem>).self) { group in
                for (index, item) in items[start...].prefix(DataLimits.concurrency).enumerated() {
                    group.addTask {
                        do throws(Problem) {
                            return (index, .success(try await body(item)))
                        } catch {
                            return (index, .failure(error))
                        }
                    }
                }
                var results: [(Int, Result<Value, Problem>)] = []
                for await result in group { results.append(result) }
                return results
            }
            for (_, result) in results.sorted(by: { $0.0 < $1.0 }) {
                values.append(try result.get())
            }
        }
        return values
    }

    /// How many requests to send together. A node that has many pending gets fewer.
    package var window: Int {
        adminGateway.openCount < DataLimits.idleRequestsMax
            ? DataLimits.window : DataLimits.concurrency
    }

    /// Calls a worker for each item, and returns the results in order. One turn of the worker
    /// begins up to `DataLimits.window` calls.
    package func callEach<Item: Sendable, Value: Sendable>(
        _ items: [Item],
        _ body: @escaping @Sendable (any NodeControl, Item, @escaping Responder<Value>) -> Void
    ) async throws(Problem) -> [Result<Value, AdminFailure>] {
        var all: [Result<Value, AdminFailure>] = []
        for start in stride(from: 0, to: items.count, by: DataLimits.window) {
            let part = items[start...].prefix(DataLimits.window)
            all += try await call { node, respond in
                var results = [Result<Value, AdminFailure>](
                    repeating: .failure(.unknown), count: part.count)
                var missing = part.count
                for index in part.indices {
                    body(node, items[index]) {
                        results[index - start] = $0
                        missing -= 1
                        if missing == 0 { respond(.success(results)) }
                    }
                }
            }
        }
        return all
    }

    /// Sends the requests in order without waiting between them, and returns all responses. A
    /// response is `unknown` on a timeout.
    package func askInOrder(_ requests: [(request: NodeRequest, worker: UInt64)]) async
        -> [AdminResponse]
    {
        guard !requests.isEmpty else { return [] }
        let unknown = [AdminResponse](repeating: .refused(.unknown), count: requests.count)
        let (state, end) = (
            Guarded((responses: unknown, missing: requests.count)), FirstValue<Bool>()
        )
        let tickets = adminGateway.ask(inOrder: requests) { index, response in
            let isLast = state.withLock {
                $0.responses[index] = response
                $0.missing -= 1
                return $0.missing == 0
            }
            if isLast { end.set(true) }
        }
        let isComplete = await end.wait(until: deadline, fallback: false)
        if !isComplete { adminGateway.giveUp(inOrder: tickets) }
        return state.withLock { $0.responses }
    }

    /// Sends a `DataRequest`, and throws a `Problem` if it is rejected.
    package func data(
        _ request: DataRequest, _ target: AdminGateway.Target = .any(0)
    ) async throws(Problem) -> DataResponse {
        guard case .data(let response) = try await queryOrThrow(.data(request), target) else {
            throw Problem(.unavailable)
        }
        return response
    }

}
