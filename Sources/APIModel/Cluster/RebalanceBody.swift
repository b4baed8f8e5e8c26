import JSONCoding
import NodeAPI

/// The options of a rebalance.
package struct RebalanceRequestBody: Decodable {
    package let rate, tolerancePercent, delaySeconds: Int?
    package let lossless: Bool?
}

/// The running or last rebalance. It has only a state if none has run.
package struct RebalanceBody: ResponseBody {
    /// The clients of one node.
    package struct Node: ResponseBody {
        package let node: UInt64
        package let nodeName: String?
        package let clientsBefore, clients, target: Int
        package let isShedding: Bool
    }

    package var state = "none"
    package var phase, detail: String?
    package var startedAt, endedAt: UInt64?
    package var rate, tolerancePercent, delaySeconds, planned, disconnected, atRisk: Int?
    package var lossless: Bool?
    package var nodes: [Node]?

    package init(_ run: RebalanceRun?) {
        guard let run else { return }
        state = run.isRunning ? "running" : "\(run.phase)"
        phase = run.isRunning ? "\(run.phase)" : nil
        detail = run.detail
        startedAt = run.startedAt
        endedAt = run.endedAt.nonZero
        rate = run.options.rate
        tolerancePercent = run.options.tolerancePercent
        delaySeconds = run.options.delaySeconds
        lossless = run.options.isLossless
        planned = run.disconnected + run.remaining
        disconnected = run.disconnected
        atRisk = run.atRisk
        nodes = run.nodes.compactMap { node in
            node.clientsBefore.map {
                Node(
                    node: node.id.rawValue, nodeName: node.name.nonEmpty, clientsBefore: $0,
                    clients: node.clients, target: node.target, isShedding: node.isShedding)
            }
        }
    }
}
