import APIModel
import Admin
import Base
import KV
import NodeAPI

/// The endpoints below `/store/balancer` of BifroMQ's API.
///
/// BifroMQ has several balancers for each store. Apus has one switch, for the splits and the
/// leaders of all stores, and one rule, the number of voters of a store.
enum BifroMQBalancers {
    /// What a balancer of BifroMQ corresponds to in Apus.
    private enum Kind {
        /// The balancer that `apus ctl balancer pause` stops.
        case load
        /// The maintenance of the number of voters, which is always on.
        case voters
        /// The creation and removal of replicas, which is always on.
        case repair
    }

    /// The state of a balancer on one node.
    private struct State: ResponseBody {
        let disable: Bool
        let loadRules: [String: Int]
    }

    /// By the name of the factory class without its package.
    private static let kinds: [Substring: Kind] = [
        "RangeLeaderBalancerFactory": .load, "RangeSplitBalancerFactory": .load,
        "DistWorkerSplitBalancerFactory": .load, "ReplicaCntBalancerFactory": .voters,
        "RangeBootstrapBalancerFactory": .repair, "RedundantRangeRemovalBalancerFactory": .repair,
        "UnreachableReplicaRemovalBalancerFactory": .repair,
    ]
    private static let classHeader = "balancer_factory_class"
    private static let votersRule = "votersPerRange"
    private static let changeErrors: BifroMQRequest.Errors = [
        .unknown: BifroMQError(.requestTimeout)
    ]

    static func state(_ request: BifroMQRequest) async throws -> APIResponse {
        let (store, kind) = try balancer(request)
        let status = try await request.client.status()
        let state = State(
            disable: kind == .load && status.registry.isBalancerPaused,
            loadRules: try await rules(of: kind, store, request))
        var states: [String: State] = [:]
        for node in try await BifroMQTopology.nodes(request) {
            states[BifroMQTopology.text(node.node)] = state
        }
        return .json([try request.required(classHeader): states] as [String: [String: State]])
    }

    static func enable(_ request: BifroMQRequest) async throws -> APIResponse {
        if try balancer(request).kind == .load {
            try await request.call(errors: changeErrors) { $0.pauseBalancer(false, $1) }
        }
        return .word()
    }

    static func disable(_ request: BifroMQRequest) async throws -> APIResponse {
        guard try balancer(request).kind == .load else {
            throw BifroMQError(
                .notImplemented,
                "Apus always maintains the replicas of a range; only the balancers for splits and "
                    + "leaders can be disabled")
        }
        try await request.call(errors: changeErrors) { $0.pauseBalancer(true, $1) }
        return .word()
    }

    static func rules(_ request: BifroMQRequest) async throws -> APIResponse {
        let (store, kind) = try balancer(request)
        return .json(try await rules(of: kind, store, request))
    }

    static func setRules(_ request: BifroMQRequest) async throws -> APIResponse {
        let (store, kind) = try balancer(request)
        // Scripts send the rules with any content type.
        let rules = try RequestBody.decode([String: Double].self, from: request.base.body)
        guard kind == .voters, rules.count == 1, let number = rules[votersRule] else {
            throw BifroMQError(
                .notImplemented,
                "only \(votersRule) of ReplicaCntBalancerFactory can be set at run time, and no "
                    + "rule was changed; see the options cluster.balancer.* and cluster.replicas")
        }
        let range = ClusterSettings.voterCounts
        guard let voters = Int(exactly: number), range.contains(voters), voters % 2 == 1 else {
            throw BifroMQError(
                .badRequest,
                "\(votersRule) must be an odd number from \(range.lowerBound) to "
                    + "\(range.upperBound)")
        }
        request.base.audit.describe("store '\(store)', \(voters) voters")
        let result = await request.client.result { $0.setVoters(of: store, to: voters, $1) }
        guard result.failure != .nodeLast else {
            throw BifroMQError(
                .conflict, "\(voters) voters need \(voters) nodes that are up; add nodes first")
        }
        if let failure = result.failure { throw changeErrors.error(for: failure, Problem(failure)) }
        return .word()
    }

    private static func balancer(_ request: BifroMQRequest) throws -> (store: StoreKind, kind: Kind)
    {
        let name = try request.required(classHeader)
        let store = try BifroMQTopology.store(request)
        guard let kind = name.split(separator: ".").last.flatMap({ kinds[$0] }) else {
            throw BifroMQError(.notFound, detail: "\(name) is not one of BifroMQ's own balancers")
        }
        return (store, kind)
    }

    private static func rules(of kind: Kind, _ store: StoreKind, _ request: BifroMQRequest)
        async throws -> [String: Int]
    {
        guard kind == .voters else { return [:] }
        return [votersRule: try await request.client.status().voters(of: store)]
    }
}
