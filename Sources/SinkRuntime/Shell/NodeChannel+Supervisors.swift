import Base
import NodeAPI
import Policy
import Queues

extension StoredConnector {
    /// The queue whose report is requested to wake the supervisors. No node has that report.
    var alarmQueue: AdminSessionName { deadLetterQueue }
}

extension NodeChannel {
    /// Ends the quiet of a sink on these nodes. A lost request only delays their next review.
    func wakeSupervisors(of record: StoredConnector, on nodes: [NodeID]) {
        for node in nodes {
            send(
                .connector(ConnectorRequest(record.alarmQueue, .report)),
                to: WorkerAddress(node: node, worker: WorkerIndex(0)), isExpected: false)
        }
    }
}
