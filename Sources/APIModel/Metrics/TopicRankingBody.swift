import NodeAPI

/// The topics with the most traffic in the whole cluster.
package struct TopicRankingBody: ResponseBody {
    /// A topic, or the topics that the pattern has merged.
    package struct Row: ResponseBody {
        package let tenant, topic: String
        package let rates: Inline<TrafficRatesBody>

        package init(tenant: String, topic: String, _ rates: Traffic) {
            self.tenant = tenant
            self.topic = topic
            self.rates = Inline(TrafficRatesBody(rates))
        }
    }

    package let items: [Row]
    package let other: TrafficRatesBody
    package let errorBound: Double
    package let gaps: Inline<NodeGaps>

    /// `other` and `error` are in thousandths per second.
    package init(_ items: [Row], other: Traffic, error: UInt64, gaps: NodeGaps) {
        self.items = items
        self.other = TrafficRatesBody(other)
        errorBound = Double(error) / 1_000
        self.gaps = Inline(gaps)
    }
}

/// Traffic per second.
package struct TrafficRatesBody: ResponseBody {
    package let messagesIn, messagesOut, bytesIn, bytesOut: Double

    /// `rates` are in thousandths per second.
    init(_ rates: Traffic) {
        func rate(_ value: UInt64) -> Double { (Double(value) / 100).rounded() / 10 }
        (messagesIn, messagesOut) = (rate(rates.messagesIn), rate(rates.messagesOut))
        (bytesIn, bytesOut) = (rate(rates.bytesIn), rate(rates.bytesOut))
    }
}
