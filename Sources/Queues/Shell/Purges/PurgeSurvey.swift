import Base
import NodeAPI
import Policy

/// One pass through the stores, which finds what a purge has to remove. It changes nothing.
///
/// It blocks the thread that uses the channel. It has at most one part for each bucket of a store.
package struct PurgeSurvey {
    /// A part of one range in which something was found.
    struct Part {
        let start: [UInt8]
        let found: PurgeProgress
    }

    package private(set) var data = TenantData()
    private(set) var inboxParts: [Part] = []
    private(set) var retainedParts: [Part] = []

    var isEmpty: Bool { inboxParts.isEmpty && retainedParts.isEmpty }

    /// The inbox comes first, because its outboxes can still add retained messages.
    package init(_ purge: StoredPurge, _ channel: NodeChannel) throws(QueueError) {
        inboxParts = try Self.walk(channel) { key in
            { $0.purgeInbox(purge, from: key, through: 0, $1) }
        }
        if purge.user == nil {
            retainedParts = try Self.walk(channel) { key in
                { $0.purgeRetained(purge.tenant, from: key, through: 0, $1) }
            }
        }
        for part in inboxParts + retainedParts { data.add(part.found.data) }
    }

    private static func walk(_ channel: NodeChannel, _ step: ([UInt8]) -> NodeCall<PurgeProgress>)
        throws(QueueError) -> [Part]
    {
        var parts: [Part] = []
        var key: [UInt8] = []
        repeat {
            let found = try channel.call(step(key))
            if !found.isEmpty { parts.append(Part(start: key, found: found)) }
            key = found.next
        } while !key.isEmpty
        return parts
    }
}
