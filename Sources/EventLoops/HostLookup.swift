import Base
import CLinux

/// Resolves host names and looks up this host's own addresses.
package enum HostLookup {
    /// Why a name could not be resolved, as text for an operator.
    package struct Failure: Error, Equatable, CustomStringConvertible {
        package let description: String
    }

    /// The maximum number of addresses returned for one name. Further addresses are ignored.
    package static let addressesMax = 64

    /// Whether the kernel has IPv6; it has none after booting with `ipv6.disable=1`.
    package static var hasIPv6: Bool {
        let descriptor = apus_socket(AF_INET6)
        if descriptor >= 0 { System.close(descriptor) }
        return descriptor != -EAFNOSUPPORT
    }

    /// The name of this host, or an empty string if it has none.
    package static var hostName: String {
        var name = [CChar](repeating: 0, count: 256)
        guard gethostname(&name, name.count - 1) == 0 else { return "" }
        return String(decoding: name.prefix { $0 != 0 }.map(UInt8.init(bitPattern:)), as: UTF8.self)
    }

    /// An address from the range reserved for documentation, which only the default route matches.
    package static func remoteAddress(isIPv6: Bool) -> IPAddress {
        isIPv6 ? IPAddress(high: 0x2001_0DB8 << 32, low: 1) : IPAddress(v4: 0xC000_0201)
    }

    /// The source address of the default route, or loopback where there is none.
    package static func ownAddress(isIPv6: Bool) -> IPAddress {
        sourceAddress(to: remoteAddress(isIPv6: isIPv6)) ?? (isIPv6 ? .v6Loopback : .v4Loopback)
    }

    /// Returns the source address that this host would use to reach `peer`, or nil if there is no
    /// route. Only consults the kernel's routing table and sends nothing.
    package static func sourceAddress(to peer: IPAddress) -> IPAddress? {
        let descriptor = apus_datagram_socket(peer.isV4 ? AF_INET : AF_INET6)
        guard descriptor >= 0 else { return nil }
        defer { System.close(descriptor) }
        var storage = sockaddr_storage()
        var size: UInt32 = 0
        let result = PeerAddress(peer, port: 9).withKernelForm { apus_connect(descriptor, $0, $1) }
        guard result == 0, apus_local_address(descriptor, &storage, &size) == 0 else { return nil }
        return PeerAddress(storage).address
    }

    /// The maximum number of interface addresses returned. Further addresses are ignored.
    private static let interfacesMax = 4_096

    /// The addresses of the network interfaces that are up.
    package static var interfaceAddresses: [IPAddress] {
        var found = [sockaddr_storage](repeating: sockaddr_storage(), count: interfacesMax)
        let count = apus_interface_addresses(&found, Int32(interfacesMax))
        return found.prefix(Int(max(count, 0))).map { PeerAddress($0).address }
    }

    /// Resolves `name` to its distinct addresses. This blocks on DNS, so call it on a
    /// `BlockingPool` thread and never on a loop.
    package static func addresses(of name: String) -> Result<[IPAddress], Failure> {
        if let address = IPAddress(name) { return .success([address]) }
        return withUnsafeTemporaryAllocation(of: sockaddr_storage.self, capacity: addressesMax) {
            let count = apus_resolve(name, $0.baseAddress, Int32(addressesMax))
            guard count > 0 else {
                let text = apus_resolve_error(count).map { String(cString: $0) }
                return .failure(Failure(description: count == 0 ? "no address" : text ?? "unknown"))
            }
            var found: [IPAddress] = []
            for storage in $0[..<Int(count)] {
                let address = PeerAddress(storage).address
                if !found.contains(address) { found.append(address) }
            }
            return .success(found)
        }
    }
}
