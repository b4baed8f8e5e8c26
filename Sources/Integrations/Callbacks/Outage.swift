/// A failed request that suggests that the server is down.
package struct Outage: Sendable {
    /// How the request failed.
    package enum Kind: Sendable {
        /// No connection could be opened, so the content of the request played no part.
        case unreachable
        /// A timeout, or status 503 or 504.
        case unavailable
        /// A closed connection, or status 502. A handler that fails on one input causes these too.
        case aborted
    }

    /// The weight that opens a circuit: 5 failures, or 20 aborted requests.
    static let weightMax = 20

    let kind: Kind
    let reason: String

    package init(_ kind: Kind, reason: String) {
        self.kind = kind
        self.reason = reason
    }

    /// Returns nil if the server has responded in a way that shows it to be up.
    init?(_ result: Result<OutboundHTTP.Response, OutboundHTTP.Failure>) {
        switch result {
        case .success(let response):
            guard (502...504).contains(response.status) else { return nil }
            self.init(
                response.status == 502 ? .aborted : .unavailable,
                reason: "status \(response.status)")
        case .failure(let failure):
            switch failure {
            case .unreachable: self.init(.unreachable, reason: failure.description)
            case .timedOut: self.init(.unavailable, reason: failure.description)
            case .busy, .failed: self.init(.aborted, reason: failure.description)
            }
        }
    }

    var weight: Int { kind == .aborted ? 1 : Self.weightMax / 5 }
}
