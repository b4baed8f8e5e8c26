/// What the traits of its tenant change about a `RigClient`. The client's owner sees the same
/// topics with and without them.
struct ClientTraits {
    enum Role {
        case publisher, subscriber
        /// It names its topics itself.
        case visitor
    }

    /// The user by which `MountPoints` tells a workload's publishers from its subscribers.
    static let publisherUser = "publisher"
    /// Fewer than most clients have topics, so that some topics have none.
    private static let aliasCount: UInt16 = 3
    /// Longer than any run, and any step of its clocks.
    private static let longExpirySeconds: UInt32 = 86_400

    /// Replaces the client's own user.
    private(set) var user: String?
    private(set) var aliasMax: UInt16 = 0
    /// For the messages that have no expiry of their own, and are not retained.
    private(set) var expirySeconds: UInt32?
    /// What the full topics have before those of the client's owner.
    private var prefix = ""
    /// Whether the broker adds and removes `prefix`. Otherwise the client does.
    private var isMounted = false

    init(_ traits: Set<Trait>, _ role: Role) {
        if traits.contains(.aliases) { aliasMax = Self.aliasCount }
        guard !traits.isEmpty, role != .visitor else { return }
        prefix = Trait.site
        isMounted = traits.contains(role == .publisher ? .mountedPublishers : .mountedSubscribers)
        if role == .publisher { user = Self.publisherUser }
        if traits.contains(.expiring) { expirySeconds = Self.longExpirySeconds }
    }

    /// The topic that a message has in the broker, once any delay is over.
    func fullTopic(_ topic: String) -> String { prefix + FeatureName(topic).topic }

    /// A topic or filter as the client sends it.
    func written(_ name: String) -> String {
        isMounted || prefix.isEmpty ? name : FeatureName(name).adding(prefix)
    }

    /// A received topic as the client's owner knows it.
    func read(_ name: String) -> String {
        isMounted || prefix.isEmpty ? name : FeatureName(name).removing(prefix)
    }
}
