import Inbox
import MQTT

extension Worker {
    func joined(_ task: SubscribeTask, _ position: Int, _ status: InboxStatus?) {
        if status != .ok {
            task.entries[position].code =
                status == .quotaExceeded ? .quotaExceeded : .unspecifiedError
        }
        arrived(task)
    }
}
