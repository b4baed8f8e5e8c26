import APIModel
import Admin
import Base
import KV
import NodeAPI
import NodeServices

/// Endpoints that start the verification of a range and show its result.
enum VerificationEndpoint {
    private static let path = "/api/v1/cluster/ranges/{range}/verification"

    static let routes = [
        Route("POST \(path)", .operator, .cluster, begin),
        Route("GET \(path)", .viewer, .cluster, show),
    ]

    static func begin(_ request: AdminRequest) async throws(Problem) -> Output<VerificationBody> {
        .json(try await verification(request, begins: true), status: .accepted)
    }

    static func show(_ request: AdminRequest) async throws(Problem) -> Output<VerificationBody> {
        .json(try await verification(request, begins: false))
    }

    private static func verification(
        _ request: AdminRequest, begins: Bool
    ) async throws(Problem) -> VerificationBody {
        let range = try await RangeEndpoint.range(of: request).id
        let name = RangeNotation.text(of: range)
        switch try await request.client.verification(of: range, begins: begins) {
        case .notLeader:
            throw Problem(.serviceUnavailable, "unavailable", "range \(name) has no leader")
                .retryAfterOneSecond
        case .unsupported:
            throw Problem(
                .conflict, "memoryStorage", "a node with storage: memory has no files to verify")
        case .notVerified: return VerificationBody(range: name, state: "none")
        case .running(let startedAt):
            return VerificationBody(
                range: name, state: "running", startedAt: startedAt.milliseconds)
        case .finished(let report):
            return VerificationBody(range: name, report)
        }
    }
}

extension AdminClient {
    /// Asks the leader of a range, following redirects. Returns `notLeader` if none is found in
    /// time. The request can safely be repeated.
    fileprivate func verification(
        of range: RangeID, begins: Bool
    ) async throws(Problem) -> VerificationStatus {
        let end = limit(AdminLimits.leaderSearchTime)
        var target = AdminGateway.Target.any(0)
        var redirects = 0
        while true {
            var response = await ask(.verifyRange(range, begins: begins), target)
            if response == .refused(.moved) { response = .verification(.notLeader(leader: nil)) }
            if case .refused(let refusal) = response { throw Problem(refusal) }
            guard case .verification(let status) = response else { throw Problem(.unavailable) }
            guard case .notLeader(let leader) = status else { return status }
            if let leader, redirects < AdminLimits.redirectsMax {
                redirects += 1
                target = .address(leader)
                continue
            }
            guard Instant.current < end else { return status }
            await pause()
            redirects = 0
            target = .any(0)
        }
    }
}
