import Base
import MQTT
import NodeAPI
import Policy

/// Responds to each `DiagnosticRequest`.
extension AdminHandler {
    func carryOut(_ request: DiagnosticRequest, _ ticket: UInt64) {
        func finish(_ outcome: DiagnosticResponse.Outcome) {
            let workers = UInt16(clamping: services.host.workers)
            respond(ticket, .diagnostic(DiagnosticResponse(workers: workers, outcome)))
        }
        let (rules, tenants) = (services.port.accessInspector, services.options.tenants)
        switch request {
        case .check(let check):
            guard let token = check.token else {
                return finish(.findings(findings(check, nil)))
            }
            withConnection(AdminConnectionName(session: check.name, token: token), ticket) {
                session in finish(.findings(findings(check, session)))
            }
        case .drops(let name, let topic, let publisher):
            let drops = services.events.history.drops(
                for: name, topic: topic, publisher: publisher, rules: rules,
                services.tenants.settings(for: name.tenant))
            finish(.drops(drops))
        case .tenants:
            let slots = 0..<min(services.tenants.count, DiagnosticLimits.tenantsSearched)
            finish(.tenants(slots.map { services.tenants[TenantSlot(Int32($0))].pointee.name }))
        case .startTrace(let name, let options): finish(services.startTracer().start(name, options))
        case .readTrace(let name): finish(services.output.tracer?.read(name) ?? .noTrace)
        case .stopTrace(let name): finish(services.output.tracer?.stop(name) ?? .noTrace)
        case .startWatch(let name, let options):
            finish(services.startTracer().start(name, options, isWatch: true))
            services.advanceTracer()
        case .recentDrops(let query):
            finish(
                .recentDrops(services.events.history.drops(query, rules: rules, tenants.settings)))
        case .refusals(let query):
            finish(
                .refusals(services.events.refusals.refusals(query, rules: rules, tenants.settings)))
        case .lastSeen(let name):
            let hash = MessageRecord.publisherHash(
                tenant: name.tenant.bytes, clientID: name.clientID)
            finish(.time(services.events.lastSeen.time(of: hash)))
        case .usage(let start, let limit):
            finish(.usage(TenantUsage.list(services.options.accounts, from: start, limit: limit)))
        case .will(let name):
            withConnection(name, ticket) { session in
                finish(.will(services.sessions.wills.message(of: session).map { WillSummary($0) }))
            }
        case .traffic(let name):
            withConnection(name, ticket) { finish(.traffic($0.pointee.traffic)) }
        case .ranking(let query): finish(ranking(query))
        case .baseline(let query): finish(baseline(query))
        case .rates(let query, let baseline): finish(rates(query, since: baseline))
        case .backlogs(let query): finish(backlogs(query))
        case .startTopics(let query):
            let isStarted = services.tenants.topics.startSurvey(query, now: services.now)
            finish(isStarted ? .done : .tooManyTraces)
        case .finishTopics(let query):
            let page = services.tenants.topics.finishSurvey(query, now: services.now)
            finish(page.map { .topics($0) } ?? .noTrace)
        case .recentClients(let tenant): finish(recentClients(of: tenant))
        case .tenantMetrics(let name): finish(.tenantMetrics(metrics(of: name)))
        case .usagePage(let start, let limit):
            finish(.usagePage(services.usagePage(from: start, limit: limit)))
        case .tenantHistory(let name, let time): finish(history(of: name, from: time))
        case .journal(let topic, let time):
            guard let journal = services.port.journal(topic) else {
                return respond(ticket, .refused(.starting))
            }
            finish(.entries(journal.entries(from: time)))
        }
    }

    /// Omits the samples of a purged tenant of that name.
    private func history(of name: TenantName, from time: UInt64) -> DiagnosticResponse.Outcome {
        let slot = services.tenants.slot(of: name)
        let renewal = slot.flatMap { services.events.usage.renewal(of: $0) }
        let start = max(time, renewal?.milliseconds ?? 0)
        let journal = services.port.journal(.tenantSamples)
        return .entries(TenantSample.history(of: name, from: start, in: journal))
    }

    private func recentClients(of tenant: TenantName?) -> DiagnosticResponse.Outcome {
        .recentClients(
            services.events.recentClients.clients(of: tenant, at: services.now, services.tenants))
    }

    private func tablePart(from cell: UInt32, of tenant: TenantName?) -> SessionTablePart {
        SessionTablePart(from: cell, of: tenant, services.sessions, services.tenants)
    }

    private func ranking(_ query: RankingQuery) -> DiagnosticResponse.Outcome {
        let part = tablePart(from: query.cell, of: query.tenant)
        let own = services.address.worker
        return .ranking(RankingPage(query, of: own, part, services.tenants))
    }

    private func baseline(_ query: RankingQuery) -> DiagnosticResponse.Outcome {
        let part = tablePart(from: query.cell, of: query.tenant)
        return .baseline(
            TrafficBaseline(query, of: services.address.worker, now: services.now, part))
    }

    private func rates(_ query: RankingQuery, since baseline: TrafficBaseline)
        -> DiagnosticResponse.Outcome
    {
        let part = tablePart(from: baseline.cell, of: query.tenant)
        let now = services.now
        let ranked = RankingPage.ranking(query, since: baseline, now: now, part, services.tenants)
        return .rates(ranked.page, ranked.rates)
    }

    private func backlogs(_ query: ConnectionBacklogs.Query) -> DiagnosticResponse.Outcome {
        let part = tablePart(from: query.cell, of: query.tenant)
        let own = services.address.worker
        return .backlogs(ConnectionBacklogs(query, of: own, part, services.tenants))
    }

    private func findings(_ check: DeliveryCheck, _ session: SessionHandle?) -> [Finding] {
        let settings = services.tenants.settings(for: check.name.tenant)
        let key =
            session.map { SubscriberKey($0) }
            ?? services.tenants.slot(of: check.name.tenant).map {
                SubscriberKey($0, clientID: check.name.clientID)
            }
        let names = settings.essentialSubscribers
        let replays =
            session.flatMap { worker.subscriptionHandler.streams?.subscriptions(of: $0.ref) } ?? []
        // After a change of rules, a replay turns the checks of its topics on with its next page.
        if let session, !replays.isEmpty, !worker.accessChecker.isAccessRevoked(session) {
            worker.accessChecker.checkAllDeliveries(session)
        }
        return DeliveryForecast(
            check: check, settings: settings,
            syntax: worker.accessChecker.syntax(of: check.name.tenant),
            replays: replays.map(\.filter.parsed), nodeLoad: services.nodeLoad,
            isLoopLate: services.overload.isLate(at: services.now),
            unsentBytes: session.map { services.output.unsentCount($0) } ?? 0,
            mountPoint: session.flatMap { services.sessions.mounts[$0] },
            deliverer: worker.deliverer,
            isolation: key.flatMap {
                services.isolation.budgets.isolation(of: $0, now: services.now)
            },
            isEssential: names.contains(check.name.clientID, as: .client)
                || session.map { names.contains($0.pointee.principal, as: .user) } == true
        ).findings(session)
    }
}
