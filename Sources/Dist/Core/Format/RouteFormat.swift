import Base
import RangeAPI

/// How a shared subscription distributes messages.
package enum GroupKind: UInt8, Sendable, CaseIterable {
    /// `$share`: each message goes to any one member.
    case unordered = 1
    /// `$oshare`: all messages of one publisher go to the same member while the membership is
    /// stable.
    case ordered = 2
}

/// The kind and name of a shared subscription's group. The filter is part of the route.
package struct RouteGroup: Hashable, Sendable {
    package var kind: GroupKind
    package var name: [UInt8]

    package init(kind: GroupKind, name: [UInt8]) {
        self.kind = kind
        self.name = name
    }
}

/// The receiver of the messages that a filter matches.
package enum RouteReceiver: Hashable, Sendable {
    /// The transient sessions on one worker, which end with their connections. `token` identifies
    /// the filter in that worker's `FilterTable`, which lists the sessions. The route becomes
    /// invalid once the node's epoch is fenced.
    case transient(address: WorkerAddress, epoch: LivenessEpoch, token: UInt64)
    /// A persistent session. `options` is the options byte of SUBSCRIBE. A `subscriptionID` of 0
    /// means none.
    case stored(clientID: [UInt8], incarnation: UInt64, options: UInt8, subscriptionID: UInt32)
}

/// One key of the dist store: a filter of a tenant and one of its receivers.
package struct Route: Hashable, Sendable {
    package var tenant: [UInt8]
    /// The filter without its `$share/group/` prefix.
    package var filter: [UInt8]
    /// Nil for a plain subscription.
    package var group: RouteGroup?
    package var receiver: RouteReceiver

    package init(
        tenant: [UInt8], filter: [UInt8], group: RouteGroup? = nil, receiver: RouteReceiver
    ) {
        self.tenant = tenant
        self.filter = filter
        self.group = group
        self.receiver = receiver
    }
}

/// The outcome of one item of a command, encoded as one byte in the command's result.
package enum RouteCode: UInt8, Sendable, CaseIterable {
    case added = 0
    /// The receiver already existed, and its token, incarnation or options were updated.
    case replaced = 1
    /// An identical route already existed.
    case unchanged = 2
    case removed = 3
    /// Nothing was removed: the receiver does not exist, or has a different token or incarnation.
    case absent = 4
    /// The epoch is fenced from now on.
    case epochFenced = 5

    /// The group has reached the command's member limit.
    case groupFull = 16
    /// The route's epoch is already fenced.
    case epochVoid = 17
    /// The item could not be parsed, or its filter is invalid.
    case malformed = 18
    /// The range has reached its capacity (see `DistLimits`).
    case rangeFull = 19

    /// Whether the item succeeded, so that the route is in the requested state.
    package var isDone: Bool { rawValue < 16 }
}

/// What an item of a command or of a patch does.
enum RouteAction: UInt8 {
    case add = 1
    case remove = 2
    case fence = 3
}

/// One item of a command or patch, decoded in place. Its strings point into the message.
///
/// ```
///   item:   action u8 (1 add, 2 remove), tenant s16, filter s16, group kind u8 (0 none),
///           [group s16, members max u32], receiver kind u8 and
///             1 transient:  node u64, worker u16, epoch u64, token u64
///             2 persistent: client id s16, incarnation u64, options u8, subscription id u32
///   or:     action u8 (3 fence), node u64, epoch u64
///   s16:    length u16, bytes
/// ```
struct RouteItem {
    var action = RouteAction.add
    var tenant = UnsafeRawBufferPointer(start: nil, count: 0)
    var filter = UnsafeRawBufferPointer(start: nil, count: 0)
    var groupKind: GroupKind?
    var group = UnsafeRawBufferPointer(start: nil, count: 0)
    /// The maximum number of members that the group may have after an addition.
    var membersMax: UInt32 = 0
    var isStored = false
    var address = WorkerAddress(node: NodeID(0), worker: WorkerIndex(0))
    var epoch = LivenessEpoch(0)
    var token: UInt64 = 0
    var clientID = UnsafeRawBufferPointer(start: nil, count: 0)
    var incarnation: UInt64 = 0
    var options: UInt8 = 0
    var subscriptionID: UInt32 = 0

    static let transientKind: UInt8 = 1
    static let storedKind: UInt8 = 2

    init() {}

    /// Returns an item that invalidates every route of a node's epochs up to `epoch`.
    static func fence(_ node: NodeID, through epoch: LivenessEpoch) -> RouteItem {
        var item = RouteItem()
        item.action = .fence
        item.address.node = node
        item.epoch = epoch
        return item
    }

    init(
        _ base: UnsafeRawBufferPointer, _ bytes: RawSpan, reader: inout ByteReader
    ) throws(ByteShortage) {
        guard let action = RouteAction(rawValue: try reader.readUInt8(bytes)) else {
            throw ByteShortage()
        }
        self.action = action
        if action == .fence {
            address.node = NodeID(try reader.readUInt64(bytes))
            epoch = LivenessEpoch(try reader.readUInt64(bytes))
            return
        }
        func string() throws(ByteShortage) -> UnsafeRawBufferPointer {
            let range = try reader.takeLengthPrefixed16(bytes)
            return UnsafeRawBufferPointer(rebasing: base[range.range])
        }
        tenant = try string()
        filter = try string()
        let kind = try reader.readUInt8(bytes)
        if kind != 0 {
            guard let known = GroupKind(rawValue: kind) else { throw ByteShortage() }
            groupKind = known
            group = try string()
            membersMax = try reader.readUInt32(bytes)
        }
        switch try reader.readUInt8(bytes) {
        case Self.transientKind:
            address = try reader.readWorkerAddress(bytes)
            epoch = LivenessEpoch(try reader.readUInt64(bytes))
            token = try reader.readUInt64(bytes)
        case Self.storedKind:
            isStored = true
            clientID = try string()
            incarnation = try reader.readUInt64(bytes)
            options = try reader.readUInt8(bytes)
            subscriptionID = try reader.readUInt32(bytes)
        default: throw ByteShortage()
        }
    }

    func encode(into writer: inout ByteWriter) {
        writer.append(action.rawValue)
        if action == .fence {
            writer.append(bigEndian: address.node.rawValue)
            writer.append(bigEndian: epoch.rawValue)
            return
        }
        writer.append(string16: tenant)
        writer.append(string16: filter)
        writer.append(groupKind?.rawValue ?? 0)
        if groupKind != nil {
            writer.append(string16: group)
            writer.append(bigEndian: membersMax)
        }
        if isStored {
            writer.append(Self.storedKind)
            writer.append(string16: clientID)
            writer.append(bigEndian: incarnation)
            writer.append(options)
            writer.append(bigEndian: subscriptionID)
        } else {
            writer.append(Self.transientKind)
            writer.append(address: address)
            writer.append(bigEndian: epoch.rawValue)
            writer.append(bigEndian: token)
        }
    }

    /// A copy that outlives the message.
    var route: Route {
        Route(
            tenant: [UInt8](tenant), filter: [UInt8](filter),
            group: groupKind.map { RouteGroup(kind: $0, name: [UInt8](group)) },
            receiver: isStored
                ? .stored(
                    clientID: [UInt8](clientID), incarnation: incarnation, options: options,
                    subscriptionID: subscriptionID)
                : .transient(address: address, epoch: epoch, token: token))
    }
}

extension ByteWriter {
    /// Appends bytes with a 16-bit length prefix. The caller must have checked the length.
    mutating func append(string16 bytes: UnsafeRawBufferPointer) {
        invariant(bytes.count <= 0xFFFF, "\(bytes.count) bytes overflow a 16-bit length prefix")
        append(bigEndian: UInt16(truncatingIfNeeded: bytes.count))
        append(bytes)
    }
}

extension Route {
    /// Calls `body` with the route as an item. The item's strings are valid only during the call.
    func withItem<R>(
        _ action: RouteAction, membersMax: UInt32 = 0, _ body: (RouteItem) -> R
    ) -> R {
        var item = RouteItem()
        item.action = action
        item.groupKind = group?.kind
        item.membersMax = membersMax
        var client: [UInt8] = []
        switch receiver {
        case .transient(let address, let epoch, let token):
            (item.address, item.epoch, item.token) = (address, epoch, token)
        case .stored(let clientID, let incarnation, let options, let subscriptionID):
            item.isStored = true
            client = clientID
            item.incarnation = incarnation
            item.options = options
            item.subscriptionID = subscriptionID
        }
        return tenant.withUnsafeBytes { tenant in
            filter.withUnsafeBytes { filter in
                (group?.name ?? []).withUnsafeBytes { group in
                    client.withUnsafeBytes { client in
                        item.tenant = tenant
                        item.filter = filter
                        item.group = group
                        item.clientID = client
                        return body(item)
                    }
                }
            }
        }
    }
}
