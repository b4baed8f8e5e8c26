import Base
import KV

/// The cluster's active version, and the versions that each member works with.
package struct AdminVersions: Equatable, Sendable {
    /// One member of the cluster.
    package struct Node: Equatable, Sendable {
        package var node: NodeID
        package var name: String
        /// The node's release, or empty if it is unknown.
        package var release: String
        /// The versions that the node last registered.
        package var versions: VersionRange?
        /// Whether the node is up and has registered `versions` since it started.
        package var isCurrent: Bool

        package init(
            node: NodeID, name: String, release: String, versions: VersionRange? = nil,
            isCurrent: Bool
        ) {
            self.node = node
            self.name = name
            self.release = release
            self.versions = versions
            self.isCurrent = isCurrent
        }
    }

    package var active: ClusterVersion
    package var nodes: [Node]

    package init(active: ClusterVersion, nodes: [Node]) {
        self.active = active
        self.nodes = nodes
    }

    /// The version that finalizing would activate: the newest that any member works with.
    package var target: ClusterVersion { nodes.compactMap(\.versions?.newest).reduce(active, max) }

    /// The members that prevent the activation of `target`.
    package var obstacles: [Node] {
        let target = target
        guard target > active else { return [] }
        return nodes.filter { !$0.isCurrent || $0.versions?.contains(target) != true }
    }
}

extension AdminVersions {
    func encode(into writer: inout ByteWriter) {
        writer.append(active.rawValue)
        writer.append(list: nodes) { writer, node in
            writer.append(bigEndian: node.node.rawValue)
            writer.append(text: node.name)
            writer.append(text: node.release)
            writer.append(flag: node.versions != nil)
            node.versions?.encode(into: &writer)
            writer.append(flag: node.isCurrent)
        }
    }

    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        active = ClusterVersion(rawValue: try reader.readUInt8(bytes))
        nodes = try reader.list(bytes) { reader throws(ByteShortage) in
            Node(
                node: NodeID(try reader.readUInt64(bytes)), name: try reader.text(bytes),
                release: try reader.text(bytes),
                versions: try reader.flag(bytes) ? try VersionRange(bytes, reader: &reader) : nil,
                isCurrent: try reader.flag(bytes))
        }
    }
}
