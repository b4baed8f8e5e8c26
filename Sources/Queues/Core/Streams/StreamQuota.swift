import Policy

/// What the definitions of streams may reserve. A stream counts with its `keep.bytes` from its
/// creation on, so that it never has to refuse a message later.
package struct StreamQuota {
    let clusterBytes: Int
    /// 0 for no limit.
    let tenantBytes: Int

    /// The tenant's own key asks, and other tenants have keys. Without a quota, it must leave room.
    let isTenantsRequest: Bool

    package init(clusterBytes: Int, tenantBytes: Int, isTenantsRequest: Bool = false) {
        self.isTenantsRequest = isTenantsRequest
        self.clusterBytes = clusterBytes
        self.tenantBytes = tenantBytes
    }

    /// Throws unless `new` may replace `old` beside the other records of `all`.
    package func check(_ new: StoredStream, replacing old: StoredStream?, among all: [StoredStream])
        throws(QueueError)
    {
        guard new.bytes > old?.bytes ?? 0 else { return }
        let cluster = all.filter { $0.key != new.key && !$0.isDeleted }
        let own = cluster.filter { $0.tenant == new.tenant }
        let unused = cluster.reduce(clusterBytes) { $1.tenant == new.tenant ? $0 : $0 - $1.bytes }
        // The budget of a small disk is exactly one default stream.
        let isFirstDefault = own.isEmpty && new.bytes == StoredStream.defaultBytes
        let share =
            isTenantsRequest && tenantBytes == 0 && !isFirstDefault ? unused - unused / 5 : 0
        for (others, bytes, option) in [
            (own, tenantBytes, "TotalStreamBytes"), (cluster, clusterBytes, "limits.streamBytes"),
            (own, share, "the tenant's share of limits.streamBytes"),
        ] {
            let left = max(others.reduce(bytes) { $0 - $1.bytes }, 0)
            guard bytes > 0, new.bytes > left else { continue }
            let mebibyte = 1 << 20
            let shown = left < mebibyte ? left : left - left % mebibyte
            throw QueueError(
                .quotaExceeded,
                "keep.bytes is \(Units.text(bytes: new.bytes)), but \(option) leaves only "
                    + "\(Units.text(bytes: shown)); lower the first, or raise the second"
            )
        }
        for (others, most, owner) in [
            (own, StoredStream.tenantPartitionsMax, "tenant"),
            (cluster, StoredStream.clusterPartitionsMax, "cluster"),
        ]
        where others.reduce(new.partitions, { $0 + $1.partitions }) > most {
            throw QueueError(
                .quotaExceeded,
                "the streams of the \(owner) would have more than \(most) partitions; use fewer")
        }
    }
}
