import Base
import Inbox
import KV
import NodeAPI

/// Serves the node's supervisor of definitions.
extension AdminHandler {
    func carryOut(_ request: RepairRequest, _ ticket: UInt64) {
        switch request {
        case .status: respond(ticket, .bytes(repairStatus.encoded))
        case .audit(let command):
            relay(command: InboxCommand.audit(command).encoded, at: command.routingKey, ticket)
        case .finish(let generation):
            changeRegistry(.finishRepair(generation: generation), responder(ticket) { _ in .done })
        }
    }

    private var repairStatus: RepairStatus {
        let registry = services.host.nodeRegistry
        let map = services.client.map
        let first = registry.alive.first { registry[$0]?.role.storesData == true }
        var status = RepairStatus()
        status.isSupervisor =
            (!services.host.isClustered || first == services.address.node)
            && StoreKind.allCases.allSatisfy { map.tiling($0, .all) != nil }
        status.isReady = worker.isReady
        status.canAudit = RepairGate.canAudit(registry)
        if status.canAudit, map.recoveryGeneration > registry.repairedGeneration {
            status.pending = map.recoveryGeneration
            // Only a restore leaves a registry without other nodes, and it has built the routes.
            status.mode = registry.nodes.count > 1 ? .afterRecovery : .afterRestore
        }
        return status
    }
}
