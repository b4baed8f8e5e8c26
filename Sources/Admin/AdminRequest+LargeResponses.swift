import Base
import JSONCoding

/// Responses that carry whole messages, which may be large.
extension AdminRequest {
    private enum Attempt<Body> {
        case done(Output<Body>)
        case needsRoom(byteCount: Int)
    }

    /// Responds with the `body` of what `read` finds. `read` also returns the size of its messages.
    /// A large value that has no room is dropped, and read again when there is some.
    package func respondWithMessages<Value, Body: JSONWritable>(
        read: () async throws(Problem) -> (value: Value, byteCount: Int), body: (Value) -> Body
    ) async throws(Problem) -> Output<Body> {
        var charge: BodyCharge?
        while true {
            switch try await attempt(charge, read, body) {
            case .done(let output): return output
            case .needsRoom(let byteCount): charge = try await waitForRoom(byteCount)
            }
        }
    }

    private func attempt<Value, Body: JSONWritable>(
        _ known: BodyCharge?, _ read: () async throws(Problem) -> (value: Value, byteCount: Int),
        _ body: (Value) -> Body
    ) async throws(Problem) -> Attempt<Body> {
        let (value, byteCount) = try await read()
        guard byteCount > AdminLimits.largeBodyBytes else { return .done(.json(body(value))) }
        guard let charge = known ?? charge(byteCount) else {
            return .needsRoom(byteCount: byteCount)
        }
        var output = Output.json(body(value))
        output.response.charge = charge
        return .done(output)
    }

    private func waitForRoom(_ byteCount: Int) async throws(Problem) -> BodyCharge {
        let end = client.limit(AdminLimits.requestTime)
        while Instant.current < end {
            await client.pause()
            if let charge = charge(byteCount) { return charge }
        }
        throw .busy
    }

    private func charge(_ byteCount: Int) -> BodyCharge? {
        slotOwner.flatMap { BodyCharge(byteCount, for: $0, in: admin) }
    }
}
