import Base

extension StoreKind {
    /// Whether the store holds messages. The other stores are small, and a node needs current
    /// copies of them to serve clients, so they are replicated to a full disk too.
    package var holdsMessages: Bool {
        switch self {
        case .inbox, .retain: true
        case .dist, .system: false
        }
    }
}
