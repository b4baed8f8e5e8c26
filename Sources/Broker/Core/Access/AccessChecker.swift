import Base

/// Decides what a client may do, from its compiled rules or by asking the authorizer.
///
/// It owns the authorizations in flight and the screen of stored queues. It calls `WorkerServices`,
/// and `UpperLayers` to send what a rule had held back.
///
/// Confined to the worker's loop. Bounded by the limits of its components.
final class AccessChecker {
    let services: WorkerServices
    var authorizations: AuthorizationTracker
    var queueScreen: QueueScreen

    init(_ services: WorkerServices) {
        self.services = services
        authorizations = AuthorizationTracker(rulesEpoch: services.port.authoriserEpoch)
        queueScreen = QueueScreen(hash: services.hash, isClustered: services.options.isClustered)
    }
}
