import Inbox

/// Work that a range rejected or was not ready for, and that is retried after a short delay.
enum RetriedWork {
    case rare(() -> Void)
    /// No closure, because layers below `SubscriptionHandler` schedule it, and cannot call that.
    case intents(IntentReadyMessage)
}
