import Base
import NodeAPI

/// A client in a ranking by traffic.
package struct RankedClientBody: ResponseBody {
    package let tenant, clientID, user: String
    package let node, connectedAt, connects: UInt64
    package let traffic: Inline<ConnectionTrafficBody>
    package let rate: Double?

    /// `rate` is in thousandths per second.
    package init(_ client: RankingPage.Client, on node: NodeID, connects: UInt64, rate: UInt64?) {
        self.connects = connects
        tenant = client.tenant
        clientID = client.clientID
        user = client.user
        self.node = node.rawValue
        connectedAt = client.connectedAt
        traffic = Inline(ConnectionTrafficBody(client.traffic))
        self.rate = rate.map { (Double($0) / 100).rounded() / 10 }
    }
}

/// What clients have sent and received.
package struct ConnectionTrafficBody: ResponseBody {
    package let messagesIn, messagesOut, bytesIn, bytesOut: UInt64

    package init(_ traffic: Traffic) {
        messagesIn = traffic[.messagesIn]
        messagesOut = traffic[.messagesOut]
        bytesIn = traffic[.bytesIn]
        bytesOut = traffic[.bytesOut]
    }
}
