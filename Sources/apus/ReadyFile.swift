import Base
import Broker
import EventLoops
import Glibc
import Policy

/// The ready file: one JSON object that tells the parent process about the running node. Written
/// atomically.
enum ReadyFile {
    static func write(_ path: String, _ report: NodeReport) throws(FileError) {
        try FileBytes.replace(path, with: Array((report.json + "\n").utf8), mode: 0o644)
    }
}

/// The details of a node that has started serving.
struct NodeReport {
    var pid: Int32
    var version: String
    var poller: String
    var loops: Int
    var node: UInt64
    var name: String
    /// The name and bound address of each listener, in configuration order.
    var listeners: [(name: String, address: String)]

    init(_ node: Node, _ options: NodeOptions, _ admin: AdminPorts) {
        pid = getpid()
        version = Release.version
        poller = node.pollerKind == .uring ? "io_uring" : node.pollerKind.rawValue
        loops = options.loops.workers
        self.node = options.node.rawValue
        name = options.name
        listeners = node.listeners.map { ($0.name, $0.address.text) } + admin.listeners
    }

    var json: String {
        let addresses = listeners.map { $0.name.quotedForJSON + ": " + $0.address.quotedForJSON }
        return "{\"pid\": \(pid), \"version\": \(version.quotedForJSON), "
            + "\"poller\": \(poller.quotedForJSON), \"loops\": \(loops), \"node\": \(node), "
            + "\"listeners\": {" + addresses.joined(separator: ", ") + "}}"
    }
}
