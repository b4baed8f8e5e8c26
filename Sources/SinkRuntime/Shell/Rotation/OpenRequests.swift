import Base
import NodeAPI
import Queues

/// Requests whose responses a thread collects without waiting. Its owner bounds their number.
struct OpenRequests<Subject> {
    private let channel: NodeChannel
    /// The oldest is first.
    private var open: [(number: UInt32, sentAt: Instant, subject: Subject)] = []

    init(_ channel: NodeChannel) { self.channel = channel }

    var isEmpty: Bool { open.isEmpty }
    var lastSentAt: Instant? { open.last?.sentAt }

    mutating func send(_ request: NodeRequest, for subject: Subject) {
        open.append((channel.send(request), channel.now, subject))
    }

    /// Returns those that have ended. The result is nil after a refusal or a timeout.
    mutating func takeEnded() -> [(subject: Subject, result: [UInt8]?)] {
        guard !open.isEmpty else { return [] }
        let (channel, now) = (channel, channel.now)
        var ended: [(subject: Subject, result: [UInt8]?)] = []
        open.removeAll { number, sentAt, subject in
            let response = channel.take(number)
            if response == nil {
                guard now - sentAt >= ManagementLimits.requestTime else { return false }
                channel.forget(number)
            }
            ended.append((subject, response?.bytes))
            return true
        }
        return ended
    }
}
