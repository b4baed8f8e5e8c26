import Base
import NodeServices
import NodeSetup
import Policy
import Queues
import SinkRuntime
import Sinks

/// Runs the real `SinkService` in each process of a rig, with its threads for sinks, sources,
/// streams and groups. Only the connectors are models. `RigThreads` makes it safe to share.
final class RigServices: @unchecked Sendable {
    /// What one process has besides its loops.
    struct Process {
        let runtime: RigRuntime
        let gateway: AdminGateway
        fileprivate let sinks: SinkService
        fileprivate var hasStarted = false
    }

    private struct Mailbox: RequestMailbox, @unchecked Sendable {
        let worker: WorkerIndex
        weak var port: RigPort?

        func post(_ envelope: [UInt8]) -> Bool {
            port?.requests.append(envelope)
            return true
        }
    }

    let threads: RigThreads
    let callback = ModelCallback()
    /// Makes the connectors of each tenant. A sink for all tenants is found by its name.
    var connectors: [TenantName: (RigRuntime) -> any Connector] = [:]
    /// By node. Nil while it is dead.
    private(set) var processes: [Process?]

    init(nodes: Int, seed: UInt64) {
        threads = RigThreads(seed: seed)
        processes = Array(repeating: nil, count: nodes)
    }

    func start(_ node: Int, of rig: Rig, clock: NodeClock?) {
        stop(node)
        let runtime = RigRuntime(rig, node: node, threads, seed: rig.random.next())
        let store = rig.configuration(of: node)
        let gateway = AdminGateway(configuration: store, runtime: runtime)
        let workers = rig.rigWorkers[rig.workers(of: node)]
        let mailboxes = workers.map { Mailbox(worker: $0.worker.address.worker, port: $0.port) }
        gateway.clock = clock
        gateway.connect(mailboxes, node: rig.id(of: node), workers: workers.count, store)
        store.connect { for mailbox in mailboxes { _ = mailbox.post([]) } }
        for one in workers { one.port.connect(gateway, callback) }
        let host = NodeEnvironment(
            wallTime: { runtime.wallTime }, log: { _, _ in }, logEvent: { _ in },
            membershipChanged: { _ in })
        let environment = SinkEnvironment(gateway, host, SinkConfiguration()) {
            [unowned self] definition, _ throws(ConnectorFailure) in
            let record = definition.record(number: 0)
            guard let make = (record.tenant ?? TenantName(record.name)).flatMap({ connectors[$0] })
            else {
                throw ConnectorFailure(.configuration, "the tenant has no connector")
            }
            return make(runtime)
        }
        let sinks = SinkService(environment)
        try? sinks.start()
        processes[node] = Process(runtime: runtime, gateway: gateway, sinks: sinks)
    }

    func stop(_ node: Int) {
        guard let process = processes[node].take() else { return }
        process.runtime.recordExit()
        process.gateway.close()
        threads.start(in: process.runtime, process.sinks.stop)
    }

    /// Call it after each step. Returns whether a thread has run.
    func act(_ rig: Rig) -> Bool {
        for node in processes.indices
        where processes[node]?.hasStarted == false && rig.isServing(node) {
            processes[node]?.hasStarted = true
            processes[node]?.sinks.nodeStarted()
        }
        return threads.run(now: rig.now, paused: rig.paused)
    }

    /// Call it before the rig is released.
    func end() {
        processes.indices.forEach(stop)
        threads.end()
        connectors = [:]
    }
}
