import Base
import EventLoops
import NodeRuntime
import NodeSetup

/// Adapts the configured addresses to this host at startup.
enum NodeAddress {
    /// How often to re-resolve a DNS name that points to another host.
    private static let watchInterval = Duration.seconds(5)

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

    /// Restarts the node once its DNS name resolves to this host.
    private static func watch(
        _ locator: NodeLocator, _ location: NodeLocator.Location, _ log: ProcessLog
    ) {
        DetachedThread.start(name: "address") {
            while true {
                ThreadPause.wait(for: watchInterval)
                guard let address = locator.correction(of: location) else { continue }
                return SelfRestart.begin(log, "cluster.address now resolves to \(address)")
            }
        }
    }
}
