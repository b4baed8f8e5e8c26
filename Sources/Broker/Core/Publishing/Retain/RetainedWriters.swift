import Base
import Retain

/// Finds the other workers that a `RetainWriter` may name. Owned by one worker.
struct RetainedWriters {
    /// How long a retained message waits for the topic's previous writer. A node that does not
    /// respond is fenced before that.
    static let waitMax = Duration.seconds(30)

    let own: RetainWriter
    private let address: WorkerAddress
    private var nodes: [NodeID]
    /// Whether a worker of another node has the name `own` too.
    private var isNameShared = false

    init(_ address: WorkerAddress) {
        own = RetainWriter(address)
        self.address = address
        nodes = [address.node]
    }

    mutating func learn(_ members: some Sequence<NodeID>) {
        let others = members.filter { $0 != address.node }.sorted()
        isNameShared = others.contains { own.mayBe(on: $0) }
        nodes = [address.node] + others
    }

    func others(named writer: RetainWriter) -> [WorkerAddress] {
        if writer == .unknown || writer == own && !isNameShared { return [] }
        return nodes.filter { writer.mayBe(on: $0) }
            .map { WorkerAddress(node: $0, worker: writer.worker) }.filter { $0 != address }
    }
}
