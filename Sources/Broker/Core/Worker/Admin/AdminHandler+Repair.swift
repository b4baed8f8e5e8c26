import Base
import Inbox
import KV
import NodeAPI

/// Serves the node's supervisor of definitions.
extension AdminHandler {
    func carryOut(_ request: RepairRequest, _ ticket: UInt64) {
        let isSent: Bool
        switch request {
        case .status: return respond(ticket, .bytes(repairStatus.encoded))
        case .audit(let command):
            let task = AdminTask(ticket: ticket, step: .data(.connector))
            isSent = services.propose(.inbox, command.routingKey, .admin(task)) {
                InboxCommand.audit(command).encode(into: &$0)
            }
        case .finish(let generation):
            isSent = worker.change(.finishRepair(generation: generation), .admin(ticket))
        }
        if !isSent { respond(ticket, .refused(.busy)) }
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
