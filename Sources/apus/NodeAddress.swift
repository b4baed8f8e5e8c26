import Base
import Broker
import EventLoops
import Foundation
import Policy

/// Fits the configured addresses to this machine when the node starts.
enum NodeAddress {
    /// How often a name that leads to another machine is resolved again.
    private static let watchInterval = Duration.seconds(5)

    /// `:1883` means every address, also where the kernel has no IPv6.
    static func fittingWildcards(_ configuration: Configuration) -> Configuration {
        if HostLookup.hasIPv6 { return configuration }
        var fitted = configuration
        for (index, listener) in configuration.listeners.enumerated()
        where listener.endpoint.isWildcard {
            fitted.listeners[index].address = .ip(
                IPAddress(v4: 0), port: listener.endpoint.port ?? 0)
        }
        return fitted
    }

    /// Waits until the node knows the address that it advertises, and logs it.
    static func locate(
        _ configuration: Configuration, _ log: ProcessLog, notice: (String) -> Void
    ) throws(ClusterError) -> NodeLocator.Location {
        let locator = NodeLocator(configuration)
        let location = try locator.wait(notice: notice)
        if let address = location.configuration.nodeEndpoint, address != configuration.nodeEndpoint
        {
            log.write(.notice, "cluster: advertising \(address); set cluster.address to override")
        }
        if locator.mayBeStale(location) { watch(locator, location, log) }
        return location
    }

    /// Restarts the node once its name resolves to this machine.
    private static func watch(
        _ locator: NodeLocator, _ location: NodeLocator.Location, _ log: ProcessLog
    ) {
        let thread = Thread {
            while true {
                ThreadPause.wait(for: watchInterval)
                guard let address = locator.correction(of: location) else { continue }
                return SelfRestart.begin(log, "cluster.address now resolves to \(address)")
            }
        }
        thread.name = "address"
        thread.start()
    }
}
