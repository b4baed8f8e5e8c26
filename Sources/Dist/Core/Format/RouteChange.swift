import Base

/// The addition or removal of one route, which a worker writes straight into a proposal.
///
/// It begins a command, or joins one for the same range. `RouteCommandEncoder` has the layout.
package struct RouteChange {
    private static var countOffset: Int { 1 }

    private let route: Route
    private let action: RouteAction
    private let membersMax: UInt32

    /// An addition is refused if it would give a group more than `membersMax` members.
    package init(_ route: consuming Route, isAddition: Bool, membersMax: UInt32 = .max) {
        self.route = route
        action = isAddition ? .add : .remove
        self.membersMax = isAddition ? membersMax : 0
    }

    /// Writes `DistKeys.routingKey`.
    package func encodeRoutingKey(into writer: inout ByteWriter) {
        route.tenant.withUnsafeBytes { tenant in
            route.filter.withUnsafeBytes {
                DistKeys.append(tenant: tenant, filter: $0, into: &writer)
            }
        }
    }

    /// Writes a command that has only this change.
    package func encodeCommand(into writer: inout ByteWriter) {
        let offset = writer.count
        writer.append(RouteCommandEncoder.formatVersion)
        writer.append(bigEndian: UInt32(0))
        append(to: &writer, commandAt: offset, total: 1)
    }

    /// Adds this change to the command with which `writer` ends. That then has `total` changes.
    package func append(to writer: inout ByteWriter, commandAt offset: Int, total: Int) {
        route.withItem(action, membersMax: membersMax) { $0.encode(into: &writer) }
        writer.patch(bigEndian: UInt32(total), at: offset + Self.countOffset)
    }
}
