import Base
import Policy
import Queues
import Sinks

/// Sends the dead letters of a sink or source on their way again, under its current definition.
struct ConnectorResend {
    private let assignment: ConnectorAssignment
    /// Whose letters they are.
    private let tenant: TenantName
    private let channel: NodeChannel
    private let deadline: Instant

    init(
        _ record: StoredConnector, in tenant: TenantName, _ channel: NodeChannel, deadline: Instant
    ) throws(QueueError) {
        let configuration = try channel.currentConfiguration()
        guard let stored = configuration.connector(record.role, record.name) else { throw .lost }
        assignment = try ConnectorAssignment(stored, in: configuration)
        self.tenant = tenant
        self.channel = channel
        self.deadline = deadline
    }

    private var record: StoredConnector { assignment.record }

    /// Queues the sink's own letters, and publishes the received ones. Returns the failure of each.
    func resend(_ letters: [DeadLetter]) throws(QueueError) -> [ConnectorFailure?] {
        var failures = [ConnectorFailure?](repeating: nil, count: letters.count)
        var outbound: [Int] = []
        var inbound = [(index: Int, message: SinkMessage)]()
        for (index, letter) in letters.enumerated() {
            // A sink for all tenants receives nothing, and a client can choose any such ID.
            guard record.tenant != nil, letter.message.clientID == record.inboundPublisher else {
                failures[index] = exclusion(of: message(of: letter))
                if failures[index] == nil { outbound.append(index) }
                continue
            }
            do { inbound.append((index, try prepare(letter))) } catch { failures[index] = error }
        }
        let isDone = try ManagedQueue.append(
            outbound.map { renewed(letters[$0].message) }, to: record, of: tenant, channel)
        for (index, isDone) in zip(outbound, isDone) where !isDone {
            failures[index] = ConnectorFailure(
                .temporary, "\(record.subject) is full; replay the rest when it has room")
        }
        let result = try publish(inbound.map(\.message))
        for (index, _) in inbound.dropFirst(result.handled) { failures[index] = result.failure }
        for rejection in result.rejections where rejection.offset < result.handled {
            failures[inbound[rejection.offset].index] = ConnectorFailure(.message, rejection.reason)
        }
        return failures
    }

    private func message(of letter: DeadLetter) -> SinkMessage {
        var message = letter.message
        message.tenant = tenant
        return message
    }

    /// A letter stays if the sink would remove it from its queue unsent.
    private func exclusion(of message: SinkMessage) -> ConnectorFailure? {
        guard assignment.definition.sink?.condition?.matches(message) == false else { return nil }
        return ConnectorFailure(
            .message, "the sink's 'where' no longer selects the letter; change that, or purge it")
    }

    /// Lets the age for `outageMaxAge` count from the replay, because the sink drops what is older
    /// than its last outage. The destination still gets the time of the publish.
    private func renewed(_ original: SinkMessage) -> SinkMessage {
        guard assignment.definition.sink?.outageMaxAge != nil else { return original }
        var message = original
        message.id.time = channel.messageTime
        message.wallOffset = original.time.lead(over: message.id.time)
        return message
    }

    /// Applies the current definition to a received message, unless it has passed one already.
    private func prepare(_ letter: DeadLetter) throws(ConnectorFailure) -> SinkMessage {
        guard !letter.isShortened else {
            throw ConnectorFailure(.message, "the letter has only the start of its message")
        }
        guard !LocalPublish.hasRejected(letter) else { return letter.message }
        do {
            var message = try (assignment.definition.source?.publish ?? Republish()).apply(
                to: self.message(of: letter))
            for sink in assignment.pairedSinks { sink.mark(&message) }
            return message
        } catch {
            throw ConnectorFailure(.message, error.reason)
        }
    }

    private func publish(_ messages: [SinkMessage]) throws(QueueError) -> SendResult {
        var publish = LocalPublish(messages[...], by: record, channel)
        while channel.now < deadline + ManagementLimits.requestTime, !channel.isClosed {
            let signals = channel.wakeup.count
            if let result = publish.result() { return result }
            channel.wakeup.wait(
                after: signals, until: channel.now + ManagementLimits.waitSlice)
        }
        throw QueueError(.refused(.unknown))
    }
}
