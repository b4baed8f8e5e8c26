import Inbox
import JSONCoding

/// The queued messages to withdraw.
package struct QueuedExpiryBody: Decodable {
    package let tenant, client, cursor: String?
    package let filter: String
    package let before: JSONValue?
    package let dryRun: Bool?
}

/// What one request has withdrawn from queues, or would withdraw.
package struct QueuedPurgeBody: ResponseBody {
    package let progress: Inline<BulkProgressBody>
    package let sessions, bytes, inFlight, percent: Int
    package var retainedTopics: [String]?

    package init(_ counts: WithdrawalCounts, percent: Int, cursor: String?) {
        progress = Inline(BulkProgressBody(counts.messages, cursor: cursor))
        sessions = counts.sessions
        bytes = counts.bytes
        inFlight = counts.inFlight
        self.percent = percent
    }
}
