import Base
import Cluster
import NodeSetup

/// Reads `cluster.keyFile` and `cluster.acceptedKeyFiles`.
package enum ClusterKeyFiles {
    package static let bytesMax = 4_096
    private static let bytesMin = 32

    /// Returns nil for a standalone node, and for a cluster without a key.
    package static func read(_ configuration: Configuration) throws(ClusterError) -> ClusterKeyring?
    {
        let cluster = configuration.cluster
        guard configuration.listeners.contains(where: { $0.kind == .links }),
            !cluster.keyFile.isEmpty
        else { return nil }
        var secrets: [[UInt8]] = []
        for path in [cluster.keyFile] + cluster.acceptedKeyFiles {
            let secret = try secret(path)
            if !secrets.contains(secret) { secrets.append(secret) }
        }
        guard secrets.count <= GossipCipher.keysMax else {
            throw ClusterError(
                "cluster.acceptedKeyFiles: names more than \(GossipCipher.keysMax - 1) keys; "
                    + "remove those that no node uses")
        }
        do { return try ClusterKeyring(secrets: secrets) } catch { throw ClusterError("\(error)") }
    }

    /// Reads and hashes a key. The file may have any format, as long as its contents cannot be
    /// guessed.
    private static func secret(_ path: String) throws(ClusterError) -> [UInt8] {
        let bytes: [UInt8]
        do { bytes = try FileBytes.read(path, limit: bytesMax) } catch {
            throw ClusterError("\(error)")
        }
        guard bytes.count >= bytesMin else {
            throw ClusterError("\(path) has \(bytes.count) bytes; a key needs \(bytesMin) or more")
        }
        return Digest.sha256(bytes)
    }
}
