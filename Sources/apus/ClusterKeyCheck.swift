import Base
import NodeRuntime
import NodeSetup
import Policy

/// Finds what an editor or a file transfer has added to the cluster key.
///
/// The key is derived from the file's exact bytes. Cleaning them would change the key of a running
/// cluster during a rolling upgrade, so the node only names the likely cause of a mismatch.
enum ClusterKeyCheck {
    static func warnings(_ cluster: Configuration.Cluster) -> [String] {
        let files =
            [("cluster.keyFile", cluster.keyFile)]
            + cluster.acceptedKeyFiles.map { ("cluster.acceptedKeyFiles", $0) }
        return files.compactMap { option, path in
            guard !path.isEmpty,
                let bytes = try? FileBytes.read(path, limit: ClusterKeyFiles.bytesMax),
                let addition = SecretFile.addition(in: bytes)
            else { return nil }
            return "\(option): \(path) \(addition), and every byte is part of the key; "
                + "check with sha256sum that all nodes have the same file"
        }
    }
}
