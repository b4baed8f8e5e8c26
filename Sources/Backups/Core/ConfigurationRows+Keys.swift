import KV
import Policy

extension ConfigurationRows {
    /// The keys of the replicated configuration, without those of the node registry.
    package static let keys = KeyBounds(prefix: [tag])
}
