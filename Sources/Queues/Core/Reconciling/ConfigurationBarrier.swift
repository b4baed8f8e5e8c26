import NodeAPI
import Policy

/// Is done when this node's configuration has every change that was made before it began.
///
/// A node's copy can lag behind, and one that is being rebuilt passes through definitions that are
/// long gone. So no queue is changed or deleted without a barrier.
struct ConfigurationBarrier: Procedure {
    /// Set when it is done.
    private(set) var current: StoredConfiguration?
    private var revision: UInt64?

    mutating func advance(_ responses: [AdminResponse], _ configuration: StoredConfiguration)
        -> ProcedureStep
    {
        if case .configurationChanged(.applied(let latest, _))? = responses.first {
            revision = latest
        }
        guard let revision else {
            return responses.isEmpty ? .send([.changeConfiguration([])]) : .pause
        }
        guard configuration.revision >= revision else { return .pause }
        current = configuration
        return .done
    }
}
