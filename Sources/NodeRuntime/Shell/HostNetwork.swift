import Base
import EventLoops

/// The host's network lookups that `NodeLocator` needs. Tests replace them. The calls may block.
package struct HostNetwork: Sendable {
    /// The addresses of a name; empty if it does not resolve.
    package var resolve: @Sendable (String) -> [IPAddress] = {
        (try? HostLookup.addresses(of: $0).get()) ?? []
    }
    package var interfaces: @Sendable () -> [IPAddress] = { HostLookup.interfaceAddresses }
    /// The source address of the route to a peer.
    package var source: @Sendable (IPAddress) -> IPAddress? = { HostLookup.sourceAddress(to: $0) }
    /// Waits before names are resolved again.
    package var pause: @Sendable () -> Void = { ThreadPause.wait(for: .milliseconds(500)) }

    package init() {}

    /// The addresses of `endpoint`, with those of the preferred family first.
    func addresses(of endpoint: SeedAddress, prefersIPv6: Bool = false) -> [ListenAddress] {
        switch endpoint {
        case .address(let address): return [address]
        case .name(let name, let port):
            let found = resolve(name)
            return
                (found.filter { $0.isV4 != prefersIPv6 } + found.filter { $0.isV4 == prefersIPv6 })
                .map { .ip($0, port: port) }
        }
    }

    /// Whether the address belongs to this host.
    func owns(_ address: ListenAddress) -> Bool {
        address.isLocal || address.ipAddress.map(interfaces().contains) == true
    }
}
