import Base
import EventLoops
import Glibc
import NodeRuntime
import Policy

/// The ready file: one JSON object that tells the parent process about the running node. Written
/// atomically.
enum ReadyFile {
    static func write(_ path: String, _ report: NodeReport) throws(FileError) {
        try FileBytes.replace(path, with: report.json + "\n".utf8, mode: 0o644)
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

    var json: [UInt8] {
        var addresses = JSONObjectWriter()
        for (name, address) in listeners { addresses.add(name, address) }
        var object = JSONObjectWriter()
        object.add("pid", number: pid)
        object.add("version", version)
        object.add("poller", poller)
        object.add("loops", number: loops)
        object.add("node", number: node)
        object.add("listeners", object: addresses)
        return object.bytes
    }
}
