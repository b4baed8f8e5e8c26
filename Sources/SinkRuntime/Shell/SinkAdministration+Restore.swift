import Base
import NodeAPI
import Policy
import Queues

extension SinkAdministration {
    /// Resumes the sinks, sources and webhooks that a restore has paused, whatever `role` is. After
    /// a failure, a further call resumes the rest.
    package func endRestorePause() throws(QueueError) {
        repeat {
            let changes = try channel.currentConfiguration().changesEndingRestorePause()
            guard !changes.isEmpty else { return }
            for change in changes {
                // After a conflict, the next round reads the record again.
                let response = channel.ask(.changeConfiguration([change]))
                guard case .configurationChanged = response else { throw QueueError(response) }
            }
        } while channel.now < deadline
        guard try channel.currentConfiguration().changesEndingRestorePause().isEmpty else {
            throw QueueError(.conflict, "some sinks or sources keep changing; retry")
        }
    }
}
