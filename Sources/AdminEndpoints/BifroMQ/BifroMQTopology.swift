import APIModel
import Admin
import Base
import NodeAPI

/// The endpoints of BifroMQ's API that describe nodes, services, stores and ranges.
///
/// Every Apus node runs every service and every store. The ID of a server or a store is therefore
/// the ID of its node.
enum BifroMQTopology {
    private static let serviceNames = [
        "BrokerService", "DistService", "InboxService", "RetainService", "SessionDictService",
    ]
    private static let storeKinds: [String: StoreKind] = [
        "dist.worker": .dist, "inbox.store": .inbox, "retain.store": .retain,
    ]

    static func cluster(_ request: BifroMQRequest) async throws -> APIResponse {
        let hosts = try await nodes(request).map { node in
            let server = Server(node)
            return Cluster.Host(id: server.hostId, address: server.address, port: server.port)
        }
        return .json(Cluster(local: hostID(request.client.adminGateway.node), nodes: hosts))
    }

    static func services(_ request: BifroMQRequest) -> APIResponse { .json(serviceNames) }

    static func serviceNodes(_ request: BifroMQRequest) async throws -> APIResponse {
        let name = try request.required("service_name")
        guard serviceNames.contains(name) else {
            throw BifroMQError(.notFound, "Service not found: \(name)")
        }
        return .json(try await nodes(request).map { Server($0, groups: []) })
    }

    static func trafficRules(_ request: BifroMQRequest) throws -> APIResponse {
        throw BifroMQError(
            .notImplemented,
            "Apus has no traffic rules or server groups: every node serves every tenant. To limit "
                + "a tenant, set its quotas")
    }

    static func stores(_ request: BifroMQRequest) -> APIResponse { .json(storeKinds.keys.sorted()) }

    static func storeNodes(_ request: BifroMQRequest) async throws -> APIResponse {
        // BifroMQ says "Service" here, and "Store" elsewhere.
        _ = try store(request, noun: "Service")
        return .json(try await nodes(request).filter(\.role.storesData).map { Server($0) })
    }

    /// Lists the ranges of a store that have a replica on one node.
    static func ranges(_ request: BifroMQRequest) async throws -> APIResponse {
        let store = try store(request)
        let id = try request.required("store_id")
        guard let node = try await nodes(request).map(\.node).first(where: { text($0) == id })
        else { throw BifroMQError(.notFound, "Store server not found: \(id)") }
        let ranges = try await request.client.ranges().filter {
            $0.id.store == store && ($0.voters + $0.learners).contains(node)
        }
        return .json(ranges.map { Replica(of: $0, on: node) })
    }

    /// Returns the store that the header `store_name` names.
    static func store(_ request: BifroMQRequest, noun: String = "Store") throws -> StoreKind {
        let name = try request.required("store_name")
        guard let store = storeKinds[name] else {
            throw BifroMQError(
                .notFound, "\(noun) not found: \(name)", detail: "GET /stores lists the stores")
        }
        return store
    }

    /// The nodes that are not down.
    static func nodes(_ request: BifroMQRequest) async throws -> [AdminNode] {
        try await request.client.nodes().filter { $0.state != .down }
    }

    static func text(_ node: NodeID) -> String { String(node.rawValue) }

    fileprivate static func hostID(_ node: NodeID) -> String { Array(text(node).utf8).base64 }
}

/// The body of `GET /cluster`.
private struct Cluster: ResponseBody {
    struct Host: ResponseBody {
        let id: String
        let address: String
        let port: UInt16
    }

    let env = "apus"
    let local: String
    let nodes: [Host]
}

/// A node as the server of a service or a store. Its address is that of the links between nodes.
private struct Server: ResponseBody {
    let hostId: String
    let id: String
    var address: String
    /// 0 for a single node and for a Unix socket.
    var port: UInt16 = 0
    let attributes: [String: String] = [:]
    let groups: [String]?

    init(_ node: AdminNode, groups: [String]? = nil) {
        hostId = BifroMQTopology.hostID(node.node)
        id = BifroMQTopology.text(node.node)
        address = node.address
        self.groups = groups
        if let colon = address.lastIndex(of: ":"),
            let number = UInt16(address[colon...].dropFirst())
        {
            port = number
            address = address[..<colon].filter { $0 != "[" && $0 != "]" }
        }
    }
}

/// An item of `GET /store/ranges`.
private struct Replica: ResponseBody {
    struct Members: ResponseBody {
        let voters: [String]
        let learners: [String]
        let nextVoters: [String] = []
        let nextLearners: [String] = []
    }

    let id: String
    let ver: UInt64
    /// An open end is null.
    let boundary: [String: String?]
    let state = "Normal"
    let role: String
    let clusterConfig: Members

    init(of range: AdminRange, on node: NodeID) {
        id = "0_\(range.id.number)"
        ver = range.boundaryVersion
        boundary = [
            "startKey": range.bounds.start.isEmpty ? nil : Self.text(range.bounds.start),
            "endKey": range.bounds.end.map(Self.text),
        ]
        role = range.leader == node ? "Leader" : "Follower"
        clusterConfig = Members(
            voters: range.voters.map(BifroMQTopology.text),
            learners: range.learners.map(BifroMQTopology.text))
    }

    /// Writes printable ASCII as it is, and every other byte as `0xNN`.
    private static func text(_ key: [UInt8]) -> String {
        key.map { byte in
            (32...126).contains(byte)
                ? String(UnicodeScalar(byte)) : "0x" + RangeNotation.text(of: [byte]).uppercased()
        }.joined()
    }
}
