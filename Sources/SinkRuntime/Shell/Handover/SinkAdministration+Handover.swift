import Policy
import Queues

/// During a handover, a part of a sink's backlog is only in the stream, also if the definition no
/// longer names that stream. These functions keep a request from making the sink miss messages.
extension SinkAdministration {
    /// Returns when the sinks that wait to return to this stream have subscribed to its topics.
    package func awaitInterimFilters(for stream: StoredStream) throws(QueueError) {
        for sink in channel.configuration.snapshot.connectors.map(\.record)
        where sink.tenant == stream.tenant && sink.handover?.streamName == stream.name {
            try awaitInterimFilters(ofSink: sink.name)
        }
    }

    private func awaitInterimFilters(ofSink name: String) throws(QueueError) {
        while true {
            let all = try channel.currentConfiguration()
            guard let stored = all.connector(.sink, name), !stored.record.isDeleted,
                let filters = stored.record.handover?.interimFilters
            else { return }
            if try ConnectorDefinition.interimFilters(of: stored.record, in: all) == filters,
                (try? status(of: [stored]))?.first?.isInForce == true
            {
                return
            }
            guard channel.now < deadline, !channel.isClosed else {
                throw .notInForce(stored.record.subject)
            }
            channel.runtime.wait(for: ManagementLimits.waitSlice)
        }
    }

    /// Fails if a sink that changes its source still needs this stream.
    package func requireNoHandoverBacklog(in stream: StoredStream) throws(QueueError) {
        let all = try channel.currentConfiguration()
        for sink in all.connectors.map(\.record)
        where !sink.isDeleted
            && sink.handover?.stream(of: sink.homeTenant, in: all)?.key == stream.key
        {
            try requireNoBacklog(sink, needing: stream)
        }
    }

    /// Fails if the new definition names another stream than the one that the sink still needs.
    func requireNoHandoverBacklog(
        of old: StoredConnector, changingTo new: ConnectorDefinition, in all: StoredConfiguration
    ) throws(QueueError) {
        guard let stream = old.handover?.stream(of: old.homeTenant, in: all),
            let wanted = new.sink?.source?.stream, wanted != stream.name
        else { return }
        try requireNoBacklog(old, needing: stream)
    }

    private func requireNoBacklog(_ sink: StoredConnector, needing stream: StoredStream)
        throws(QueueError)
    {
        let queues = QueueState.read(sink.queues, channel) { _ in false }
        guard queues.allSatisfy({ $0.isBacklogKnown }) else { throw QueueError(.refused(.unknown)) }
        let backlog = queues.reduce(0) { $0 + $1.messages }
        guard backlog > 0 else { return }
        throw QueueError(
            .notEmpty,
            "\(sink.subject) is changing its source, and needs \(stream.subject) for its "
                + "backlog of \(backlog) messages; retry when they are sent, or delete the sink "
                + "with purge=true or --purge")
    }
}
