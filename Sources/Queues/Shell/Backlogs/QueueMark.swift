import Inbox
import NodeAPI
import Policy

/// The messages that some queues had at one moment. It blocks the thread that uses the channel.
package struct QueueMark: BacklogMark {
    /// One for each queue.
    package let ends: [EarlierSelections.QueueEnd]
    private let names: [AdminSessionName]
    private let channel: NodeChannel

    /// Marks what the queues have now, or had at `ends`.
    package init(
        _ names: [AdminSessionName], at ends: [EarlierSelections.QueueEnd]? = nil,
        _ channel: NodeChannel
    ) throws(QueueError) {
        self.names = names
        self.channel = channel
        if let ends {
            self.ends = ends
            return
        }
        self.ends = try Self.read(names, channel).map {
            .init(incarnation: $0.incarnation, sequence: $0.progress.newestSequence)
        }
    }

    package func remaining() throws(QueueError) -> Int {
        var count = 0
        for (end, (incarnation, progress)) in zip(ends, try Self.read(names, channel))
        where end.incarnation == incarnation && progress.oldestSequence <= end.sequence {
            let queued = progress.newestSequence - progress.consumed
            count += Int(clamping: min(queued, end.sequence - progress.oldestSequence + 1))
        }
        return count
    }

    private static func read(_ names: [AdminSessionName], _ channel: NodeChannel)
        throws(QueueError) -> [(incarnation: UInt64, progress: QueueProgress)]
    {
        let queues = names.map { ManagedQueue($0, channel) }
        let summaries = channel.wait(for: queues.map { $0.send(.show($0.session)) })
        let positions = channel.wait(
            for: queues.map { $0.send(.progress(ProgressQuery(session: $0.session))) })
        var found: [(incarnation: UInt64, progress: QueueProgress)] = []
        for (summary, position) in zip(summaries, positions) {
            guard let summary = summary?.bytes,
                let progress = position?.bytes.flatMap(QueueProgress.decode)
            else { throw QueueError(.refused(.unavailable)) }
            found.append((SessionSummary.decode(summary)?.incarnation ?? 0, progress))
        }
        return found
    }
}
