import FoundationEssentials

/// A callback's decision, parsed from its response.
struct CallbackResponse: Decodable, Sendable {
    enum Result: String, Decodable, Sendable {
        case allow
        case deny
        case ignore
    }

    var result: Result
    /// For the log.
    var reason: String?
    var user: String?
    var tenant: String?
    var rules: [String]?
    /// Seconds since 1970.
    var expiresAt: Double?

    /// A denial and not a failure, because `ByPassPermCheckError` would let the client through.
    static let requestTooLong = CallbackResponse(
        result: .deny,
        reason: "not asked, because the request is longer than \(Callback.requestBytesMax) bytes")

    /// Reads no value, so that a dictionary of these gives the names of an object's fields.
    private struct Skipped: Decodable {
        init(from decoder: any Decoder) {}
    }

    /// An `allow` may have only `result`, `reason` and the given `fields`. Any other field could be
    /// a misspelt restriction, and ignoring it would widen the client's access.
    static func parse(
        _ response: OutboundHTTP.Response, fields: Set<String>
    ) throws(OutboundHTTP.Failure) -> CallbackResponse {
        if response.status == 401 || response.status == 403 {
            return CallbackResponse(result: .deny, reason: "status \(response.status)")
        }
        guard response.status == 200 else {
            let hint = (300..<400).contains(response.status) ? "; redirects are not followed" : ""
            throw .failed("status \(response.status)" + hint)
        }
        let json = Data(response.body)
        guard var decision = try? JSONDecoder().decode(CallbackResponse.self, from: json),
            let names = try? JSONDecoder().decode([String: Skipped].self, from: json).keys
        else {
            throw .failed(
                "the body must be a JSON object with \"result\": \"allow\" or \"deny\", and fields "
                    + "of the documented types")
        }
        let known = fields.union(["result", "reason"])
        if decision.result == .allow, let name = names.filter({ !known.contains($0) }).min() {
            throw .failed("the response has the unknown field '\(name.prefix(64))'")
        }
        decision.reason = decision.reason.map { String($0.unicodeScalars.prefix(256)) }
        return decision
    }

    var denial: String { "denied by the callback" + (reason.map { ": " + $0 } ?? "") }
}
