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

    /// Sends the requests in order without waiting between them, and returns all responses. A
    /// response is `unknown` on a timeout.
    func askInOrder(_ requests: [(NodeRequest, AdminGateway.Target)]) async -> [AdminResponse] {
        let (stream, sink) = AsyncStream.makeStream(of: (Int, AdminResponse).self)
        let timer = TimerThread.handlers.run(at: deadline) { sink.finish() }
        let series = adminGateway.makeSeries(of: requests.map(\.0))
        let tickets = requests.enumerated().compactMap { index, request in
            adminGateway.ask(request.0, request.1, series: series) { sink.yield((index, $0)) }
        }
        var responses = [AdminResponse](repeating: .refused(.unknown), count: requests.count)
        for await (index, response) in stream.prefix(requests.count) { responses[index] = response }
        TimerThread.handlers.cancel(timer)
        tickets.forEach(adminGateway.giveUp)
        return responses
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
