/// Counts of the resources that one worker currently holds. All are zero on a worker without
/// clients, which tests use to prove that nothing leaks.
package struct WorkerLoad: Equatable, Sendable {
    /// Connections, including those that are closing.
    package var sessions = 0
    /// Publishes whose receiver groups have not all responded.
    package var trackers = 0
    /// Topics with messages that have not yet reached all of their receivers.
    package var fanOuts = 0
    /// Commands and queries that are waiting for a response.
    package var operations = 0
    /// Topics with a pending route query.
    package var queries = 0
    /// Bytes of publishes that wait for a route query.
    package var parkedBytes = 0
    /// Filters that sessions of this worker subscribe to.
    package var subscriptions = 0

    package init() {}
}

extension Worker {
    package var load: WorkerLoad {
        var load = WorkerLoad()
        load.sessions = services.sessions.count
        load.trackers = router.openPublishCount
        load.fanOuts = router.fanOutCount
        load.operations = services.operations.count
        load.queries = router.openQueryCount
        load.parkedBytes = router.parkedBytes
        load.subscriptions = Int(services.metrics[.subscriptions])
        return load
    }
}
