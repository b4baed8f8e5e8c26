import Policy

extension WorkerShell {
    /// Makes the worker build the records that the sinks want. The log's level can change while the
    /// node runs, so this is called at the start and whenever the loop is woken from outside.
    func followSinks() {
        worker.events.listen(for: options.wantedEvents)
        let logs = options.sinks.compactMap { $0 as? LogEventSink }
        if logs.count == options.sinks.count {
            worker.events.foldRepeats(keepsRoutine: logs.contains { $0.level <= .info })
        }
    }
}
