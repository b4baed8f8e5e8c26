import Base
import KV
import NodeAPI
import Policy

/// Bans clients that disconnect too often.
///
/// ```
///   the connection's worker --FlapReport--> the counting node --ban--> system range --> all nodes
/// ```
/// The client ID chooses the counting node, so it does not matter where the client connects. Counts
/// are kept in memory, and may start again when a node that stores data joins or fails.
///
/// Owned by a `ConnectionHandler`, and confined to its loop.
final class FlapDetector {
    private let services: WorkerServices
    private let accessChecker: AccessChecker
    private var flaps = FlapCounter()

    init(_ services: WorkerServices, _ accessChecker: AccessChecker) {
        self.services = services
        self.accessChecker = accessChecker
    }

    /// Called when a connection ends.
    @inline(__always)
    func countDisconnect(_ session: SessionHandle, _ event: Event) {
        guard session.pointee.phase == .live,
            services.tenants[session.pointee.tenant].pointee.settings.flappingDisconnects > 0
        else { return }
        sendFlapReport(session, event)
    }

    private func sendFlapReport(_ session: SessionHandle, _ event: Event) {
        // A client that gives up on a node in trouble is not at fault.
        guard case .disconnect(let end) = event, !session.pointee.flags.contains(.hasAssignedID),
            services.draining.service == .serving,
            services.nodeLoad.pressure == .none, !services.overload.isLate(at: services.now)
        else { return }
        let isBound = services.tenants[session.pointee.tenant].pointee.settings
            .clientIDBoundToPrincipal
        guard
            let report = FlapReport(
                accessChecker.identity(session), endedBy: end, isIDBound: isBound)
        else { return }
        let registry = services.host.nodeRegistry
        let nodes = registry.alive.filter { registry[$0]?.role.storesData == true }
        let node =
            nodes.isEmpty || !services.host.isClustered
            ? services.address.node
            : nodes[Int(session.pointee.publisherHash % UInt64(nodes.count))]
        let counter = WorkerAddress(node: node, worker: WorkerIndex(0))
        guard counter == services.address || !services.isCrowded(counter) else { return }
        services.sendBuffer.send(.flapping, to: counter) { report.encode(into: &$0) }
    }

    func receiveFlapReport(_ body: RawSpan) {
        guard let report = try? FlapReport(body) else {
            services.metrics[.damagedFrames] &+= 1
            return
        }
        let settings = services.tenants.settings(for: report.tenant)
        guard settings.flappingDisconnects > 0, !services.isDraining,
            let store = services.options.configurationStore,
            store.snapshot.ban(.client(report.clientID), in: report.tenant) == nil,
            flaps.record(
                body.withUnsafeBytes { services.hash.hash($0) }, of: report.tenant,
                limit: settings.flappingDisconnects,
                window: .seconds(settings.flappingWindowSeconds), now: services.now)
        else { return }
        let ban = report.ban(settings, at: services.wallTime)
        // The condition protects a ban that an operator has just made.
        guard
            store.snapshot.count(of: .ban, in: .only(report.tenant)) < StoredLimits.flappingBansMax,
            let change = try? StoredChange.put(ban, if: .absent),
            let growth = try? store.admit([change], isTenantKey: true)
        else { return }
        store.finish(growth)
        let write = { SystemMachine.encode([change], into: &$0) }
        services.propose(.system, NodeRegistryCommand.key, write) { [self] completion, result in
            if completion.status == .done { banProposed(report, result) }
        }
    }

    /// A ban that has failed is not retried: a client that keeps flapping causes the next one.
    private func banProposed(_ report: FlapReport, _ result: RawSpan) {
        var reader = ByteReader(result)
        guard case .applied? = try? StoredOutcome(result, reader: &reader),
            services.tenants.hasRoom(for: report.tenant),
            let tenant = services.tenants.register(report.tenant)
        else { return }
        let seconds = services.tenants[tenant].pointee.settings.flappingBanSeconds
        let event = Event.session(.flappingBanned(seconds: seconds))
        let record = services.record(
            tenant, Array(report.clientID.utf8), user: Array(report.origin.user.utf8),
            because: event.standardCause
        ) { event }
        services.events.report(event.kind, tenant) { record }
    }
}
