import Dist

/// A change of subscriptions that waits for room in `InputScheduler.subscribing`. A tenant's
/// packets wait behind its removals, so the number of its subscriptions bounds the latter.
enum SubscriptionWork {
    /// The SUBSCRIBE or UNSUBSCRIBE at the head of a connection's input.
    case packet(SessionRef)
    /// The route of a filter whose last session has closed. It delivers nothing meanwhile.
    case removal(FilterTable.Vacated)
}
