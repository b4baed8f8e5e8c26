import Base
import NodeSetup
import Policy

/// Finds what an editor or a file transfer has added to the cluster key.
///
/// The key is derived from the file's exact bytes. Cleaning them would change the key of a running
/// cluster during a rolling upgrade, so the node only names the likely cause of a mismatch.
enum ClusterKeyCheck {
    private static let bytesMax = 4_096

    static func warnings(_ cluster: Configuration.Cluster) -> [String] {
        guard !cluster.keyFile.isEmpty,
            let bytes = try? FileBytes.read(cluster.keyFile, limit: bytesMax),
            let addition = SecretFile.addition(in: bytes)
        else { return [] }
        return [
            "cluster.keyFile: \(cluster.keyFile) \(addition), and every byte is part of the key; "
                + "check with sha256sum that all nodes have the same file"
        ]
    }
}
