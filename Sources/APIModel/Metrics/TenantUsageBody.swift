import NodeAPI

/// A tenant's traffic and its use of quotas, in the whole cluster.
package struct TenantUsageBody: ResponseBody {
    /// The traffic since the nodes started.
    package struct Totals: ResponseBody {
        package let traffic: Inline<ConnectionTrafficBody>
        package let dropped: UInt64
    }

    /// The use of one quota.
    package struct Quota: ResponseBody {
        package let name, scope: String
        package let used: UInt64
        package let limit: UInt64?

        package init(_ name: String, used: UInt64, limit: UInt64, isOfNode: Bool = false) {
            scope = isOfNode ? "node" : "cluster"
            self.name = name
            self.used = used
            self.limit = limit.nonZero
        }
    }

    package let tenant: String
    package let connections: UInt64
    package let totals: Totals
    package let rates: TenantRatesBody
    package let quotas: [Quota]
    package let gaps: Inline<NodeGaps>

    package init(
        _ total: MetricsSnapshot.Tenant, connections: UInt64, rates: TenantSample, quotas: [Quota],
        gaps: NodeGaps
    ) {
        tenant = total.name
        self.connections = connections
        totals = Totals(
            traffic: Inline(ConnectionTrafficBody(total.traffic)), dropped: total.dropCount)
        self.rates = TenantRatesBody(rates)
        self.quotas = quotas
        self.gaps = Inline(gaps)
    }
}

/// A tenant's traffic per second.
package struct TenantRatesBody: ResponseBody {
    package let messagesIn, messagesOut, bytesIn, bytesOut, dropped: Double

    package init(_ sample: TenantSample) {
        // In the order of `TenantSample.rateNames`.
        let rates = sample.rates.map { Double($0) / 1_000 }
        (messagesIn, messagesOut, bytesIn, bytesOut) = (rates[0], rates[1], rates[2], rates[3])
        dropped = rates[4]
    }
}

/// A tenant's traffic in one interval.
package struct TenantSampleBody: ResponseBody {
    /// The values at the end of the interval.
    package struct Gauges: ResponseBody {
        package let connections: UInt64
    }

    package let time: UInt64
    package let rates: TenantRatesBody
    package let gauges: Gauges

    package init(_ sample: TenantSample, at time: UInt64) {
        self.time = time
        rates = TenantRatesBody(sample)
        gauges = Gauges(connections: sample.connections)
    }
}
