import Base
import FoundationEssentials
import Glibc

/// A running broker of a comparison: its address, its processes and its directory.
///
/// The broker listens on a port that the kernel chose, has its own directory, and accepts
/// connections. `end` stops it and removes the directory, and is idempotent. Deinitialization does
/// the same.
package final class StartedBroker: Sendable {
    package let spec: BrokerSpec
    package let host = "127.0.0.1"
    package let port: UInt16
    package let directory: String
    package let description: BrokerDescription
    /// One for each node, and at least one.
    private let processes: [SpawnedProcess]

    /// The first node's process.
    package var pid: Int32 { processes[0].pid }
    package var pids: [Int32] { processes.map(\.pid) }
    package var hosts: [String] { processes.indices.map { "127.0.0.\($0 + 1)" } }
    package var isRunning: Bool { processes.allSatisfy(\.isRunning) }

    /// The start is retried because another program may take the port between choosing and binding
    /// it.
    private static let attempts = 3
    private static let logBytesShown = 2_000

    private init(spec: BrokerSpec, port: UInt16, directory: String, processes: [SpawnedProcess]) {
        self.spec = spec
        self.port = port
        self.directory = directory
        self.processes = processes
        var description = BrokerDescription()
        description.name = spec.name
        description.pid = processes[0].pid
        description.address = "127.0.0.1:\(port)"
        description.loops = spec.loops
        description.poller = spec.poller
        description.stores = spec.stores
        description.disk = Self.fileSystem(of: directory)
        description.version = spec.version.isEmpty ? nil : CommandOutput.firstLine(of: spec.version)
        // Record the configuration before placeholder substitution, because ports and directories
        // differ between runs.
        let files = spec.files.sorted { $0.key < $1.key }.map { "# \($0.key)\n\($0.value)" }
        description.configuration = ([spec.start.joined(separator: " ")] + files).joined(
            separator: "\n")
        self.description = description
    }

    deinit { end() }

    private static func fileSystem(of directory: String) -> String? {
        let type = CommandOutput.firstLine(of: [
            "findmnt", "-n", "-o", "FSTYPE", "--target", directory,
        ])
        return type == "tmpfs" ? "tmpfs, on which a sync costs nothing; set TMPDIR to a disk" : type
    }

    /// Starts the broker and waits until its port accepts connections. `isCancelled` is polled
    /// during the wait.
    package static func start(
        _ spec: BrokerSpec, in parent: String, isCancelled: () -> Bool = { false }
    ) throws(ComparisonError) -> StartedBroker {
        var failure = ComparisonError(subject: spec.name, reason: "cannot be started")
        for _ in 0..<attempts {
            let directory = try makeDirectory(in: parent, for: spec)
            do {
                return try attempt(spec, directory, isCancelled)
            } catch {
                failure = error
                try? FileManager.default.removeItem(atPath: directory)
                guard !isCancelled(), error.reason.hasPrefix(endedEarly) else { throw failure }
            }
        }
        throw failure
    }

    /// Stops the broker and removes its directory. Later calls have no effect.
    package func end() {
        for process in processes { process.end(withinMilliseconds: Int(spec.endSeconds * 1_000)) }
        try? FileManager.default.removeItem(atPath: directory)
    }

    /// The tail of the broker's output.
    package var log: String { Self.log(in: directory) }

    private static let endedEarly = "exited before it was ready"

    private static func attempt(
        _ spec: BrokerSpec, _ directory: String, _ isCancelled: () -> Bool
    ) throws(ComparisonError) -> StartedBroker {
        guard let ports = LoopbackPort.free(count: 3) else {
            throw ComparisonError(subject: spec.name, reason: "no free port on 127.0.0.1")
        }
        let flags = O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC
        let output = open("\(directory)/\(logName)", flags, 0o600)
        guard output >= 0 else { throw cannotWrite(spec, directory) }
        defer { close(output) }
        var processes: [SpawnedProcess] = []
        for node in 1...max(spec.nodes, 1) {
            let data = spec.nodes > 1 ? "\(directory)/node-\(node)" : directory
            guard data == directory || mkdir(data, 0o700) == 0 else {
                throw cannotWrite(spec, directory)
            }
            let values = [
                "port": String(ports[0]), "port2": String(ports[1]), "port3": String(ports[2]),
                "host": "127.0.0.\(node)", "data": data, "name": spec.name,
            ]
            try write(spec, values, into: data)
            if spec.usesTLS { try makeCertificate(spec, in: data) }
            processes.append(try spawn(spec, values, output: output))
        }
        try awaitReady(spec, processes, ports[0], directory, isCancelled)
        let settled = MonotonicClock.milliseconds() + Int(spec.settleSeconds * 1_000)
        while MonotonicClock.milliseconds() < settled, !isCancelled() { poll(nil, 0, 10) }
        return StartedBroker(spec: spec, port: ports[0], directory: directory, processes: processes)
    }

    private static func spawn(
        _ spec: BrokerSpec, _ values: [String: String], output: Int32
    ) throws(ComparisonError) -> SpawnedProcess {
        do {
            return try SpawnedProcess(
                spec.start.map { Placeholder.replace($0, values) },
                environment: spec.environment.mapValues { Placeholder.replace($0, values) },
                output: output)
        } catch {
            throw ComparisonError(subject: spec.name, reason: "\(error)")
        }
    }

    /// Creates a self-signed ECDSA P-256 certificate.
    private static func makeCertificate(
        _ spec: BrokerSpec, in directory: String
    ) throws(ComparisonError) {
        let result = CommandOutput.run([
            "openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
            "-nodes", "-days", "2", "-subj", "/CN=localhost", "-keyout", "\(directory)/key.pem",
            "-out", "\(directory)/certificate.pem",
        ])
        guard result?.status != 0 else { return }
        throw ComparisonError(
            subject: spec.name,
            reason: "cannot create a certificate: " + (result?.text ?? "install openssl"))
    }

    private static func awaitReady(
        _ spec: BrokerSpec, _ processes: [SpawnedProcess], _ port: UInt16, _ directory: String,
        _ isCancelled: () -> Bool
    ) throws(ComparisonError) {
        let deadline = MonotonicClock.milliseconds() + Int(spec.readySeconds * 1_000)
        while true {
            let accepts = processes.indices.allSatisfy { LoopbackPort.accepts(port, node: $0 + 1) }
            if let status = processes.compactMap(\.exitStatus).first {
                throw ComparisonError(
                    subject: spec.name,
                    reason: "\(endedEarly) (status \(status))\(said(in: directory))")
            }
            if accepts { return }
            guard !isCancelled() else {
                throw ComparisonError(subject: spec.name, reason: "the comparison was cancelled")
            }
            guard MonotonicClock.milliseconds() < deadline else {
                throw ComparisonError(
                    subject: spec.name,
                    reason: "was not ready within \(NumberText.number(spec.readySeconds)) seconds"
                        + said(in: directory))
            }
            poll(nil, 0, 10)
        }
    }

    private static let logName = "output.log"

    private static func makeDirectory(
        in parent: String, for spec: BrokerSpec
    ) throws(ComparisonError) -> String {
        let folder = parent.hasSuffix("/") ? String(parent.dropLast()) : parent
        var template = Array("\(folder)/apus-compare-XXXXXX".utf8CString)
        guard mkdtemp(&template) != nil else { throw cannotWrite(spec, parent) }
        return String(decoding: template.dropLast().map(UInt8.init(bitPattern:)), as: UTF8.self)
    }

    private static func write(
        _ spec: BrokerSpec, _ values: [String: String], into directory: String
    ) throws(ComparisonError) {
        for (name, text) in spec.files {
            do {
                try Data(Placeholder.replace(text, values).utf8)
                    .write(to: URL(fileURLWithPath: "\(directory)/\(name)"))
            } catch {
                throw cannotWrite(spec, directory)
            }
        }
    }

    private static func cannotWrite(_ spec: BrokerSpec, _ directory: String) -> ComparisonError {
        ComparisonError(subject: spec.name, reason: "cannot write into \(directory)")
    }

    private static func log(in directory: String) -> String {
        do {
            let file = try OpenFile("\(directory)/\(logName)", for: .reading)
            let size = try file.size()
            let count = min(size, logBytesShown)
            return String(decoding: try file.read(count, at: size - count), as: UTF8.self)
        } catch {
            return ""
        }
    }

    private static func said(in directory: String) -> String {
        let text = log(in: directory).withoutOuterSpace
        return text.isEmpty ? "" : "; its output:\n\(text)"
    }
}

/// Ports of 127.0.0.1.
enum LoopbackPort {
    /// Returns distinct unused ports, chosen by the kernel.
    static func free(count: Int) -> [UInt16]? {
        let descriptors = (0..<count).map { _ in stream() }.filter { $0 >= 0 }
        defer { for descriptor in descriptors { close(descriptor) } }
        let ports = descriptors.compactMap(bindAnyPort)
        return ports.count == count ? ports : nil
    }

    private static func bindAnyPort(_ descriptor: Int32) -> UInt16? {
        var address = address(0)
        var size = socklen_t(MemoryLayout<sockaddr_in>.size)
        let code = withUnsafeMutablePointer(to: &address) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                bind(descriptor, $0, size) == 0 ? getsockname(descriptor, $0, &size) : -1
            }
        }
        return code == 0 ? UInt16(bigEndian: address.sin_port) : nil
    }

    /// Whether the port accepts connections at 127.0.0.`node`.
    static func accepts(_ port: UInt16, node: Int) -> Bool {
        let descriptor = stream()
        guard descriptor >= 0 else { return false }
        defer { close(descriptor) }
        var address = address(port, node: node)
        return withUnsafePointer(to: &address) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                connect(descriptor, $0, socklen_t(MemoryLayout<sockaddr_in>.size)) == 0
            }
        }
    }

    private static func stream() -> Int32 {
        socket(AF_INET, Int32(SOCK_STREAM.rawValue) | Int32(SOCK_CLOEXEC.rawValue), 0)
    }

    private static func address(_ port: UInt16, node: Int = 1) -> sockaddr_in {
        var address = sockaddr_in()
        address.sin_family = sa_family_t(AF_INET)
        address.sin_port = port.bigEndian
        address.sin_addr.s_addr = UInt32(0x7F00_0000 + node).bigEndian
        return address
    }
}
