import NodeAPI

/// Reports the worker's traffic counters.
extension WorkerServices {
    func traffic(ofListener index: Int, named name: String) -> MetricsSnapshot.Listener {
        MetricsSnapshot.Listener(
            name: name, connections: sessions.countByListener[index],
            bytesIn: sessions.received.byListener[index], bytesOut: output.sent.byListener[index])
    }
}
