import Base

/// What a connector needs besides its definition.
package struct ConnectorContext: Sendable {
    /// Sets the sink or source apart from those of other clusters. It never changes.
    package var cluster: String
    package var partition: Int
    package var secrets: SecretFolder
    /// Ends the connector's blocking calls.
    package var cancellation: Cancellation
    /// The paths of the client libraries. Empty for the system's.
    package var kafkaLibrary = ""
    package var postgresLibrary = ""

    package init(cluster: String, partition: Int, secrets: SecretFolder, cancellation: Cancellation)
    {
        self.cluster = cluster
        self.partition = partition
        self.secrets = secrets
        self.cancellation = cancellation
    }

    /// The name under which other systems know a sink or source. It is the same on every node.
    package func remoteName(_ name: String) -> String {
        "apus-\(String(BucketHash.hash(Array(cluster.utf8)) >> 32, radix: 16))-\(name)"
    }
}
