import Base

/// The balancer of one loop.
final class Balancer {
    private(set) var cluster = ClusterLoad()
}
