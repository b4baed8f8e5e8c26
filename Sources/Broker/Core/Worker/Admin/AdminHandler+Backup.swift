import Base
import KV
import NodeAPI

/// Carries out each `BackupRequest`. The port does the part that reads the state store.
extension AdminHandler {
    func carryOut(_ request: BackupRequest, _ ticket: UInt64) {
        switch request {
        case .open(let store, let start, let barrier): openExport(store, start, barrier, ticket)
        case .read, .close: export(request, ticket)
        case .completed(let response): respond(ticket, .backup(response))
        }
    }

    private func openExport(
        _ store: StoreKind, _ start: [UInt8], _ barrier: ReadBarrier?, _ ticket: UInt64
    ) {
        switch services.host.advance(barrier, of: store, at: start) {
        case .notLeader(let leader):
            // The range map keeps naming a dead leader until a new one is elected.
            let reachable = leader.flatMap { isReachable($0.node) ? $0 : nil }
            respond(ticket, .backup(.notLeader(reachable)))
        case .notBoundary: respond(ticket, .backup(.refused(.notBoundary)))
        case .advanced(let barrier) where barrier.index == nil:
            respond(ticket, .backup(.waiting(services.address, barrier)))
        case .advanced(let barrier): export(.open(store, start: start, barrier), ticket)
        }
    }

    private func export(_ request: BackupRequest, _ ticket: UInt64) {
        if let refusal = services.port.export(request, ticket: ticket) {
            respond(ticket, .backup(.refused(refusal)))
        }
    }
}

extension WorkerPort {
    /// Refuses by default, for ports without a state store.
    package func export(_ request: BackupRequest, ticket: UInt64) -> BackupResponse.Refusal? {
        .noStore
    }
}
