import NodeAPI
import Policy

/// What one node has counted for one tenant.
package struct UsageRowBody: ResponseBody {
    package let tenant: String
    package let origin: Inline<NodeOrigin>
    package let since: UInt64
    package let traffic: Inline<ConnectionTrafficBody>

    package init(_ row: UsagePage.Row, since: UInt64, origin: NodeOrigin) {
        tenant = row.tenant.text
        self.origin = Inline(origin)
        self.since = since
        traffic = Inline(ConnectionTrafficBody(row.traffic))
    }
}
