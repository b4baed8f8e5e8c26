import Base
import Inbox
import NodeAPI
import Policy
import Queues

/// Carries out an action that may concern any tenant with traits. Its methods are scripts.
struct TenantOperator {
    /// A tenant stays deleted for a time in this range, in which its clients keep reconnecting.
    private static let deletedMilliseconds = 500...2_000
    /// The user whom the actions on one user concern.
    static let firstUser = Visitor.userPrefix + "0"

    private let world: World
    private let action: Fault
    private let workload: WorkloadKind
    private let visitors: Visitors?

    init(_ action: Fault, in workload: WorkloadKind, _ world: World) {
        (self.action, self.workload, self.world) = (action, workload, world)
        visitors = world.visitors[workload]
    }

    private var tenant: TenantName { workload.tenant }
    private var readers: [Visitor] { visitors?.readers ?? [] }

    private func choose<Value>(_ values: [Value]) -> Value {
        values[abs(action.amount) % values.count]
    }

    func run() {
        switch action.kind {
        case .changeMount: changeMount()
        case .changeRule: changeRule()
        case .ban: ban()
        case .purgeQueue: purgeQueue()
        case .deleteUser: delete(user: Self.firstUser)
        case .deleteTenant: delete(user: nil)
        default: break
        }
    }

    /// The setting applies from a client's next connection on.
    private func changeMount() {
        world.changePolicy(of: tenant) { policy in
            policy.visitorPrefix = choose(
                ["", Trait.site, Visitors.otherSite].filter { $0 != policy.visitorPrefix })
            let settings = TenantOverrides(["MountPoints": policy.mountPoints])
            return world.store(StoredTenant(name: tenant, settings: settings))
        }
        world.wait(action.length)
        reconnect(readers)
        // An older cluster version leaves the filters of a persistent session where they are.
        guard world.scenario[.version] < Setting.version.standard else { return }
        visitors?.excuse(readers.filter(\.actor.isStored), until: .max)
    }

    private func changeRule() {
        if world.scenario.traits(of: workload).contains(.callback), choose([true, false, false]) {
            world.services.callback.denying.insert(tenant)
            world.wait(action.length)
            world.services.callback.denying.remove(tenant)
            // A denied subscription delivers again after the next resume.
            return reconnect(readers)
        }
        let everyone = Visitor.userPrefix + "*"
        let (filter, user) = choose([
            (Visitors.openTopic, Self.firstUser), ("site/+/+", everyone), ("#", Self.firstUser),
            ("#", everyone),
        ])
        let rule = TenantPolicy.Rule.deny(filter, to: user)
        world.changeRules(of: tenant) { $0.visitorRules = [rule] }
        world.wait(action.length)
        world.changeRules(of: tenant) { $0.visitorRules = [] }
        visitors?.excuse(deniedBy: rule, until: world.now)
    }

    /// A ban excuses nothing. Persistent sessions keep their messages.
    private func ban() {
        let own = workload.bannedClientID.map(StoredBan.Target.client)
        let targets = [own, visitors == nil ? nil : .user(Self.firstUser)].compactMap { $0 }
        let record = StoredBan(tenant: tenant, target: choose(targets))
        world.changePolicy(of: tenant) {
            $0.bans.append(record.target)
            return world.store(record)
        }
        world.wait(action.length)
        world.changePolicy(of: tenant) { policy in
            policy.bans.removeAll { $0 == record.target }
            return world.store(nil as StoredBan?, at: record.key)
        }
    }

    private func purgeQueue() {
        let owners = readers.filter { $0.kind == .storedReader }
        for owner in owners {
            var query = WithdrawalQuery(
                tenant: tenant.bytes, filter: Array("#".utf8),
                clientID: Array(owner.client.clientID.utf8), before: world.rig.wallTime)
            world.retry("the purge of a queue") {
                let result = world.call { [query] in $0.withdraw(query, isDryRun: false, $1) }
                guard let page = result.value else { return false }
                if let next = page.next { query.position = next }
                return page.next == nil
            }
        }
        visitors?.excuse(owners, until: world.now)
    }

    /// Without a user, it deletes the tenant and creates it again. The clients come back, as new
    /// ones of the same names.
    private func delete(user: String?) {
        let purge = StoredPurge(tenant: tenant, user: user)
        let ended = readers.filter { user == nil || $0.client.user == user }
        let actors = user == nil ? visitors?.actors ?? [] : ended.map(\.actor)
        for actor in actors { actor.mayLoseSession = true }
        world.purge(purge) { revision in
            let isRemembered = world.members.allSatisfy { node in
                world.rig.rigWorkers[world.rig.workers(of: node)].allSatisfy {
                    $0.worker.sendBuffer.versions.active.remembersDeletedTenants
                }
            }
            world.complete(purge, revision: revision)
            guard user == nil else { return }
            // The action `quota` creates its tenant whenever it stores the settings.
            if isRemembered, workload != .fleet || !world.scenario.has(.quota) { stayDeleted() }
            world.store(StoredTenant(name: tenant, settings: TenantOverrides()))
        }
        for actor in actors { actor.forgetSession() }
        reconnect(ended)
    }

    /// Checks that no client logs in, and that the next tenant would inherit no data.
    private func stayDeleted() {
        let purged = world.insist(on: "the configuration") { try $0.currentConfiguration() }
        world.awaitRevision(purged?.revision ?? 0)
        world.rig.deliveryChecker?.deletedTenants.insert(tenant)
        let span = Self.deletedMilliseconds
        world.wait(min(span.lowerBound + action.length, span.upperBound))
        let purge = StoredPurge(tenant: tenant)
        let survey = world.insist(on: "a survey of \(tenant)") { try PurgeSurvey(purge, $0) }
        if let data = survey?.data {
            world.expect(
                data.sessions + data.backlogs + data.retainedMessages + data.delayedMessages == 0,
                "\(tenant): the next tenant would inherit \(data)")
        }
        world.rig.deliveryChecker?.deletedTenants.remove(tenant)
    }

    /// Excuses what was sent before these have their subscriptions on a new connection.
    private func reconnect(_ readers: [Visitor]) {
        for reader in readers { reader.actor.cut() }
        for reader in readers {
            world.require("\(reader.client.clientID) to return", within: 4 * World.patience) {
                reader.actor.isSettled
            }
        }
        visitors?.excuse(readers, until: world.now)
    }
}
