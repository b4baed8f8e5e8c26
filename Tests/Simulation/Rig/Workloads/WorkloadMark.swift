/// A situation that a workload has seen from outside, and in which its checks have applied.
enum WorkloadMark: String, CaseIterable {
    /// The sink for all tenants has delivered such a message.
    case newTenantInSink, successorInSink, willInSink, otherWorkloadInSink, republishedToBackend
    /// A message has arrived before one of a flood that was acknowledged before it was sent.
    case floodOvertaken
    case tenantQueueFull, sinkAfterUpgrade
}
