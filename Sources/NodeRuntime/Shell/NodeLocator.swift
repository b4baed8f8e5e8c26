import Base
import EventLoops
import NodeSetup

/// Determines the address that a node advertises when the configuration has a name or a wildcard.
///
/// ```
///   cluster.address, else listeners.links   an address: itself; a name: what it resolves to
///   a wildcard, with cluster.nodes          the entry that is an address of this host
///   a wildcard otherwise                    the source address of the route to a seed, else
///                                           of the default route, else the only host address
/// ```
/// Runs on the starting thread, before the loops, because it blocks on DNS.
package struct NodeLocator: Sendable {
    /// A node's resolved addresses.
    package struct Location: Sendable {
        /// The configuration, with the names in listeners and in `cluster.address` replaced by
        /// addresses.
        package var configuration: Configuration
        /// The node's own entry in `cluster.nodes`.
        package var listedAs: SeedAddress?
    }

    /// Why the address could not be determined.
    package enum Failure: Error, Equatable {
        /// A name may resolve later, because containers and pods get their names as they start.
        case pending(String)
        case wrong(String)
    }

    /// The number of attempts between two log messages saying that the node is still waiting.
    static let attemptsPerNotice = 10

    private let configured: Configuration
    private let network: HostNetwork

    package init(_ configuration: Configuration, network: HostNetwork = HostNetwork()) {
        configured = configuration
        self.network = network
    }

    /// Waits until the names that are needed resolve.
    package func wait(notice: (String) -> Void, isCancelled: () -> Bool = { false })
        throws(ClusterError) -> Location
    {
        var attempts = 0
        while true {
            do {
                return try locate()
            } catch {
                switch error {
                case .wrong(let problem): throw ClusterError(problem)
                case .pending(let reason):
                    if isCancelled() { throw ClusterError(reason) }
                    if attempts % Self.attemptsPerNotice == 0 { notice("waiting: " + reason) }
                }
            }
            attempts += 1
            network.pause()
        }
    }

    /// Makes one attempt to determine the addresses.
    package func locate() throws(Failure) -> Location {
        var configuration = configured
        for (index, listener) in configured.listeners.enumerated()
        where listener.endpoint.literal == nil {
            let option = "listeners.\(listener.name)"
            guard let address = try resolve(listener.endpoint, option).first(where: network.owns)
            else {
                throw .pending("\(option): \(listener.endpoint) is not an address of this host")
            }
            configuration.listeners[index].address = address
        }
        guard let bound = configuration.listeners.first(where: { $0.kind == .links })?.address
        else { return Location(configuration: configuration) }
        let candidates = try advertisedCandidates(bound)
        let entry = try ownEntry(candidates, bound)
        var address = entry?.address ?? candidates.first
        // Debian's /etc/hosts maps a host's own name to 127.0.1.1, where no peer can reach it.
        let isFromName = (entry?.listed ?? configured.nodeEndpoint)?.literal == nil
        if isFromName, bound.isWildcard, address?.isLocal == true {
            address = (try? machineAddress(bound)) ?? address
        }
        let advertised = if let address { address } else { try machineAddress(bound) }
        if advertised != bound || !configured.cluster.address.isEmpty {
            configuration.cluster.address = advertised.description
        }
        return Location(configuration: configuration, listedAs: entry?.listed)
    }

    /// The address of this host that `cluster.address` now resolves to, if `location` has another
    /// host's address. A DNS server may return a restarted pod's previous address for a while.
    package func correction(of location: Location) -> ListenAddress? {
        guard let name = SeedAddress(configured.cluster.address) else { return nil }
        let current = network.addresses(of: name)
        return current.contains { "\($0)" == location.configuration.cluster.address }
            ? nil : current.first { !$0.isLocal && network.owns($0) }
    }

    /// Whether `correction` can ever return an address.
    package func mayBeStale(_ location: Location) -> Bool {
        guard case .name? = SeedAddress(configured.cluster.address),
            let advertised = location.configuration.nodeEndpoint?.literal
        else { return false }
        return !network.owns(advertised)
    }

    private func resolve(_ endpoint: SeedAddress, _ option: String) throws(Failure)
        -> [ListenAddress]
    {
        let found = network.addresses(of: endpoint)
        if found.isEmpty { throw .pending("\(option): \(endpoint) does not resolve") }
        return found
    }

    /// The configured addresses of this node, the best first; empty for a wildcard.
    private func advertisedCandidates(_ bound: ListenAddress) throws(Failure) -> [ListenAddress] {
        guard let endpoint = SeedAddress(configured.cluster.address) else {
            return bound.isWildcard ? [] : [bound]
        }
        let found = try resolve(endpoint, "cluster.address")
        if found.contains(where: \.isWildcard) {
            throw .wrong("cluster.address: \(endpoint) resolves to a wildcard")
        }
        return found.filter { accepts(bound, $0) } + found.filter { !accepts(bound, $0) }
    }

    /// Whether a listener that is bound to `bound` accepts connections to the host of `address`.
    private func accepts(_ bound: ListenAddress, _ address: ListenAddress) -> Bool {
        guard bound.isWildcard else { return bound.ipAddress == address.ipAddress }
        let hasFamily = bound.ipAddress?.isV4 == false || address.ipAddress?.isV4 == true
        return hasFamily && network.owns(address)
    }

    /// Finds this node's entry in `cluster.nodes`; nil if that option is not set.
    private func ownEntry(
        _ candidates: [ListenAddress], _ bound: ListenAddress
    ) throws(Failure) -> (listed: SeedAddress, address: ListenAddress)? {
        let nodes = configured.cluster.nodes
        if nodes.isEmpty { return nil }
        if let listed = nodes.first(where: { $0.canonical == configured.nodeEndpoint?.canonical }),
            let address = candidates.first
        {
            return (listed, address)
        }
        let port = SeedAddress.address(bound).port
        let matches = nodes.compactMap { entry in
            network.addresses(of: entry).first {
                candidates.isEmpty
                    ? entry.port == port && accepts(bound, $0) : candidates.contains($0)
            }.map { (listed: entry, address: $0) }
        }
        if matches.count == 1 { return matches[0] }
        let problem =
            "cluster.nodes: \(matches.isEmpty ? "no" : "more than one") entry is an address of "
            + "this node; set cluster.address to its entry"
        let hasNames = (nodes + [configured.nodeEndpoint]).contains { $0?.literal == nil }
        guard matches.isEmpty, hasNames else { throw .wrong(problem) }
        let unresolved = nodes.filter { network.addresses(of: $0).isEmpty }.map(\.description)
        let names = unresolved.joined(separator: ", ")
        throw .pending(unresolved.isEmpty ? problem : "\(problem) (not resolved yet: \(names))")
    }

    /// The address at which other hosts most likely reach a wildcard listener.
    private func machineAddress(_ bound: ListenAddress) throws(Failure) -> ListenAddress {
        let allowsIPv6 = bound.ipAddress?.isV4 == false
        func isUsable(_ address: IPAddress) -> Bool {
            let isLinkLocal =
                address.isV4 ? address.v4 >> 16 == 0xA9FE : address.high >> 54 == 0x3FA
            return !address.isLoopback && !isLinkLocal && (address.isV4 || allowsIPv6)
        }
        let peers = (configured.cluster.join + configured.cluster.nodes)
            .flatMap { network.addresses(of: $0) }.compactMap(\.ipAddress)
        let targets = peers + [false, true].map { HostLookup.remoteAddress(isIPv6: $0) }
        let usable = network.interfaces().filter(isUsable)
        let preferred = usable.contains(where: \.isV4) ? usable.filter(\.isV4) : usable
        guard
            let address = targets.lazy.compactMap(network.source).first(where: isUsable)
                ?? (preferred.count == 1 ? preferred.first : nil)
        else {
            let found = usable.isEmpty ? "none" : usable.map(\.description).joined(separator: ", ")
            throw .wrong(
                "cluster.address: must be set, because listeners.links is the wildcard \(bound) "
                    + "and no route shows which address other nodes reach (this host has \(found))")
        }
        return .ip(address, port: SeedAddress.address(bound).port ?? 0)
    }
}
