import Base
import Inbox
import KV
import Policy

/// Connects the `QueueScreen` to the ranges and to the sessions of this worker.
extension AccessChecker {
    /// Called at the start, and when the rules of these tenants have changed; nil stands for all.
    func reviewQueueScreen(for changed: [TenantName]?) {
        let inspector = services.port.accessInspector
        authorizations.deniedPublish = inspector?.deniedPublish ?? .auto
        let ruleFile = inspector?.fileRules?.fingerprint ?? 0
        if queueScreen.rulesChanged(for: changed, ruleFile: ruleFile), services.host.isClustered {
            services.sweep.tenants.formUnion(
                (0..<services.tenants.count).map { TenantSlot(Int32($0)) })
            services.sweep.next = 0
            services.sweep.renewsLogins = true
        }
        // Without rules, an insert costs nothing more.
        guard services.port.hasAccessRules else { return services.host.annotateCommand = nil }
        let owner = Unmanaged.passUnretained(self)
        services.host.annotateCommand = { owner.takeUnretainedValue().screen($0, for: $1) }
    }

    private func screen(_ command: UnsafeMutableRawBufferPointer, for machine: any RangeMachine) {
        guard let inbox = machine as AnyObject as? InboxMachine else { return }
        // A command has one tenant, which is looked up at the first denial.
        var tenant: TenantSlot?
        var hasRoom = true
        inbox.screen(command) { session, topic, qos in
            let result = queueScreen.verdict(for: session, topic: topic, qos: qos, services.shell)
            guard result.mayWait else { return result }
            if tenant == nil, let name = TenantName(bytes: RawSpan(_unsafeBytes: session.tenant)) {
                tenant = services.tenants.register(name)
                hasRoom = services.backlogAllowance(tenant).hasHalfLeft
            }
            return (result.0, hasRoom)
        }
    }

    /// See `AttachCommand.login`.
    /// `storedPrefix` is that of the session's filters, if the connection has another.
    func sessionLogin(_ session: SessionHandle, storedPrefix: [UInt8]? = nil) -> [UInt8] {
        let prefix = storedPrefix ?? services.sessions.mounts[session]?.prefix
        return StoredLogin.encode(
            SessionLogin.encode(identity(session), ruleFile: queueScreen.ruleFile ?? 0),
            mountPoint: prefix?.isEmpty == false ? prefix : nil,
            hasOtherMountPoint: storedPrefix != nil)
    }
}
