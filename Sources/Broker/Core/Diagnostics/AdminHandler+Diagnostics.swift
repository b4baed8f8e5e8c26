import Base
import Policy

/// Responds to each `DiagnosticRequest`.
extension AdminHandler {
    func carryOut(_ request: DiagnosticRequest, _ ticket: UInt64) {
        func finish(_ outcome: DiagnosticResponse.Outcome) {
            let workers = UInt16(clamping: worker.host.workers)
            respond(ticket, .diagnostic(DiagnosticResponse(workers: workers, outcome)))
        }
        switch request {
        case .check(let check):
            guard let token = check.token else {
                return finish(.findings(findings(check, nil)))
            }
            withConnection(AdminConnectionName(session: check.name, token: token), ticket) {
                session in finish(.findings(findings(check, session)))
            }
        case .drops(let name, let topic, let publisher):
            let drops = worker.events.history.drops(
                for: name, topic: topic, publisher: publisher,
                worker.tenants.settings(for: name.tenant))
            finish(.drops(drops))
        case .tenants:
            let slots = 0..<min(worker.tenants.count, DiagnosticLimits.tenantsSearched)
            finish(.tenants(slots.map { worker.tenants[TenantSlot(Int32($0))].pointee.name }))
        case .startTrace(let name, let options): finish(worker.startTracer().start(name, options))
        case .readTrace(let name): finish(worker.output.tracer?.read(name) ?? .noTrace)
        case .stopTrace(let name): finish(worker.output.tracer?.stop(name) ?? .noTrace)
        }
    }

    private func findings(_ check: DeliveryCheck, _ session: SessionHandle?) -> [Finding] {
        DeliveryForecast(
            check: check, settings: worker.tenants.settings(for: check.name.tenant),
            nodeLoad: worker.nodeLoad, isLoopLate: worker.overload.isLate(at: worker.now),
            unsentBytes: session.map { worker.output.unsentCount($0) } ?? 0
        ).findings(session)
    }
}
