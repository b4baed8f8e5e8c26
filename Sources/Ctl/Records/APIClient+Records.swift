import APIModel
import JSONCoding

extension APIClient {
    /// Reads the cluster's records of these kinds, one page at a time. A node of a later release
    /// may add records of kinds that this one does not know.
    func forEachRecordPage(
        of kinds: Set<RecordKind>, _ body: ([JSONValue]) throws(CtlError) -> Void
    ) throws(CtlError) {
        let omitted = RecordKind.stored.filter { !kinds.contains($0) }.map(\.rawValue)
        let path = APIPath("export", "records")
        try forEachPage(.post, path.with(["except": omitted.joined(separator: ",").nonEmpty]), body)
        if kinds.contains(.balancer) {
            let isPaused = try send(.get, "cluster/balancer").view(BalancerBody.self)[\.isPaused]
            try body([.fields(["kind": .text(RecordKind.balancer.rawValue), "paused": isPaused])])
        }
        if kinds.contains(.voters) {
            let stores = try send(.get, "cluster/replicas").view(ReplicaCountsBody.self).list(
                \.stores)
            let kind = JSONValue.text(RecordKind.voters.rawValue)
            try body(
                stores.map {
                    .fields(["kind": kind, "store": $0[\.store], "voters": $0[\.voters]])
                }
            )
        }
    }
}
