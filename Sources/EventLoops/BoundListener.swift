import Base
import CLinux

/// A listener's sockets, one per loop. They are bound on creation, so that the port is known early.
/// They start listening only when `open` is called.
///
/// - IP: each loop has its own socket on the same address (SO_REUSEPORT), and the kernel
///   distributes connections among them.
/// - Unix: each loop has a duplicate of one socket's descriptor, and whichever loop is awake
///   accepts.
package struct BoundListener {
    let options: ListenerOptions
    /// The bound address, including the port that the kernel chose.
    package private(set) var address: ListenerAddress
    package private(set) var descriptors: [Int32] = []
    private(set) var isOpen = false
    /// Identifies the file that a Unix socket was bound to. See `System.identity`.
    private var fileIdentity: [UInt64]?

    package init(_ options: ListenerOptions, copies: Int) throws(LoopError) {
        self.options = options
        address = options.address
        do {
            switch options.address {
            case .ip(let wanted): try bindIP(wanted, copies: copies)
            case .unix(let path): try bindUnix(path, copies: copies)
            }
        } catch {
            close()
            throw error
        }
    }

    package func close() { for descriptor in descriptors { System.close(descriptor) } }

    /// Removes the Unix socket's file, unless another process has replaced it.
    func removeFile() {
        guard let path = unixPath, let fileIdentity,
            System.identity(ofFile: path) == fileIdentity
        else { return }
        System.removeFile(path)
    }

    var unixPath: String? {
        switch options.address {
        case .ip: nil
        case .unix(let path): path
        }
    }

    /// The port that the kernel chose, or 0 for Unix sockets.
    package var port: UInt16 {
        switch address {
        case .ip(let position): position.port
        case .unix: 0
        }
    }

    func listener(forCopy copy: Int) -> EventLoop.Listener {
        let local: PeerAddress =
            switch address {
            case .ip(let bound): bound
            case .unix: .unix
            }
        return EventLoop.Listener(
            descriptor: descriptors[copy], address: local, isPaused: false, isOpen: isOpen,
            isAlwaysOpen: options.isAlwaysOpen,
            handshakeTime: options.handshakeTime, proxy: options.proxy, tls: options.tls,
            admitsBeforeProxyHeader: options.admitsBeforeProxyHeader,
            allowsHalfClose: options.allowsHalfClose, plainTextRefusal: options.plainTextRefusal)
    }

    private mutating func bindIP(_ wanted: PeerAddress, copies: Int) throws(LoopError) {
        var endpoint = wanted
        if wanted.port != 0 { try checkFree(wanted) }
        for _ in 0..<copies {
            let family = endpoint.address.isV4 ? AF_INET : AF_INET6
            let descriptor = apus_socket(family)
            guard descriptor >= 0 else { throw failure("\(endpoint)", descriptor) }
            descriptors.append(descriptor)
            try setOptions(descriptor, endpoint)
            let result = endpoint.withKernelForm { apus_bind(descriptor, $0, $1) }
            guard result == 0 else { throw failure("\(endpoint)", result) }
            endpoint.port = try chosenPort(of: descriptor, endpoint)
        }
        address = .ip(endpoint)
    }

    /// Checks that the address is free by binding without SO_REUSEPORT. Otherwise another process
    /// that also sets SO_REUSEPORT would share the port and receive some of the clients.
    private func checkFree(_ endpoint: PeerAddress) throws(LoopError) {
        let descriptor = apus_socket(endpoint.address.isV4 ? AF_INET : AF_INET6)
        guard descriptor >= 0 else { throw failure("\(endpoint)", descriptor) }
        defer { System.close(descriptor) }
        try setOptions(descriptor, endpoint)
        var result = apus_set_option(descriptor, SOL_SOCKET, SO_REUSEPORT, 0)
        if result == 0 { result = endpoint.withKernelForm { apus_bind(descriptor, $0, $1) } }
        guard result == 0 else { throw failure("\(endpoint)", result) }
    }

    private func chosenPort(of descriptor: Int32, _ endpoint: PeerAddress) throws(LoopError)
        -> UInt16
    {
        var storage = sockaddr_storage()
        var size: UInt32 = 0
        let result = apus_local_address(descriptor, &storage, &size)
        guard result == 0 else { throw failure("\(endpoint)", result) }
        return PeerAddress(storage).port
    }

    /// Sets the socket options that accepted connections inherit.
    private func setOptions(_ descriptor: Int32, _ endpoint: PeerAddress) throws(LoopError) {
        let tcp = Int32(IPPROTO_TCP)
        var wanted: [(level: Int32, name: Int32, value: Int)] = [
            (SOL_SOCKET, SO_REUSEADDR, 1), (SOL_SOCKET, SO_REUSEPORT, 1),
            (tcp, TCP_NODELAY, options.noDelay ? 1 : 0),
            (tcp, TCP_NOTSENT_LOWAT, options.unsentMax),
        ]
        if let seconds = options.keepAliveSeconds {
            wanted.append((SOL_SOCKET, SO_KEEPALIVE, 1))
            wanted.append((tcp, TCP_KEEPIDLE, seconds))
            wanted.append((tcp, TCP_KEEPINTVL, options.keepAliveProbeSeconds))
            wanted.append((tcp, TCP_KEEPCNT, options.keepAliveProbes))
        }
        if !endpoint.address.isV4 {
            wanted.append((Int32(IPPROTO_IPV6), IPV6_V6ONLY, options.isIPv6Only ? 1 : 0))
        }
        for (level, name, value) in wanted {
            let result = apus_set_option(descriptor, level, name, Int32(clamping: value))
            guard result == 0 else { throw failure("\(endpoint)", result) }
        }
    }

    private mutating func bindUnix(_ path: String, copies: Int) throws(LoopError) {
        guard !System.existsAndIsNotSocket(path) else {
            throw .cannotListen(on: path, reason: "the path exists and is not a socket")
        }
        removeStale(path)
        let descriptor = apus_socket(AF_UNIX)
        guard descriptor >= 0 else { throw failure(path, descriptor) }
        descriptors.append(descriptor)
        let bound = PeerAddress.withKernelForm(unixPath: path) { apus_bind(descriptor, $0, $1) }
        guard let bound else {
            throw .cannotListen(on: path, reason: "the path is empty or longer than 107 bytes")
        }
        guard bound == 0 else { throw failure(path, bound) }
        fileIdentity = System.identity(ofFile: path)
        for _ in 1..<copies {
            let copy = apus_duplicate(descriptor)
            guard copy >= 0 else { throw failure(path, copy) }
            descriptors.append(copy)
        }
    }

    /// Removes a socket file left behind by a process that has exited. The file is stale if
    /// connecting to it is refused.
    private func removeStale(_ path: String) {
        let descriptor = apus_socket(AF_UNIX)
        guard descriptor >= 0 else { return }
        defer { System.close(descriptor) }
        let result = PeerAddress.withKernelForm(unixPath: path) {
            apus_connect(descriptor, $0, $1)
        }
        if result == -System.refused { System.removeFile(path) }
    }

    /// Starts listening. From now on the kernel completes incoming connections.
    package mutating func open() throws(LoopError) {
        for descriptor in descriptors {
            let result = apus_listen(descriptor, Int32(clamping: options.backlog))
            guard result == 0 else { throw failure(unixPath ?? "port \(port)", result) }
        }
        isOpen = true
    }

    private func failure(_ position: String, _ result: Int32) -> LoopError {
        .cannotListen(on: position, reason: System.describe(-result))
    }
}
