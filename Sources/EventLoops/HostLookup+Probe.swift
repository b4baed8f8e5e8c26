import Base
import CLinux

extension HostLookup {
    /// Whether any address of a host accepts a TCP connection in time. It sends no data. This
    /// blocks, so never call it on a loop.
    package static func accepts(_ host: String, port: UInt16, within span: Duration) -> Bool {
        guard case .success(let addresses) = addresses(of: host) else { return false }
        let poller = apus_epoll_create()
        var sockets: [Int32] = []
        defer {
            for descriptor in sockets + [poller] where descriptor >= 0 { System.close(descriptor) }
        }
        var pending = 0
        for address in addresses {
            let socket = apus_socket(address.isV4 ? AF_INET : AF_INET6)
            sockets.append(socket)
            let result = PeerAddress(address, port: port).withKernelForm {
                apus_connect(socket, $0, $1)
            }
            guard result == 0 || result == -EINPROGRESS else { continue }
            if apus_epoll_add(poller, socket, UInt32(APUS_EPOLL_WRITE), UInt64(socket)) == 0 {
                pending += 1
            }
        }
        for _ in 0..<pending {
            var ready = apus_ready()
            guard apus_epoll_wait(poller, &ready, 1, Int64(span.nanoseconds)) == 1 else {
                return false
            }
            if apus_socket_error(Int32(ready.token)) == 0 { return true }
            _ = apus_epoll_remove(poller, Int32(ready.token))
        }
        return false
    }
}
