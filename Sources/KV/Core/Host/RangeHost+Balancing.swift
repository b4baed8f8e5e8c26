import Base

/// Connects a host to its `Balancer`.
extension RangeHost {
    /// The size and load of every range of the cluster, and the balancer's recent decisions.
    package var clusterLoad: ClusterLoad { balancer.cluster }
}
