import Base
import RangeAPI

/// The keys of the dist store.
///
/// ```
///   exact area:     01, bucket u16 of (tenant, filter), tenant string, filter string, receiver
///   wildcard area:  02, tenant string, filter string, receiver
///   receiver:       01 node u64 epoch u64 worker u16            transient
///                   02 client id string                         persistent
///                   03 | 04 group string, 01 node u64 epoch u64 worker u16 token u64
///                   03 | 04 group string, 02 client id string   member of $share | $oshare
///   value:          version u8 (1), then
///                   transient:  token u64 (members: nothing)
///                   persistent: incarnation u64, options u8, subscription id u32
///   fence:          the range's first key, 00 00 FE, node u64; value: FE, epoch u64
/// ```
/// Strings are escaped and terminated as defined by `KeySchema`. A fence's key sorts inside its
/// range. It never equals a route's key, because a filter is never empty.
package enum DistKeys {
    static let valueVersion: UInt8 = 1
    package static let fenceValue: UInt8 = 0xFE
    static let fenceMark: [UInt8] = [0, 0, 0xFE]

    /// Returns the key that routes a command about a filter, or a query about a topic, to its
    /// range. This is the part of a route's key before the receiver.
    package static func routingKey(tenant: [UInt8], filter: [UInt8]) -> [UInt8] {
        var writer = ByteWriter(capacity: 64)
        tenant.withUnsafeBytes { tenant in
            filter.withUnsafeBytes { append(tenant: tenant, filter: $0, into: &writer) }
        }
        return writer.array
    }

    /// Returns the routing key of the exact filter that equals a topic.
    package static func exactKey(tenant: [UInt8], topic: [UInt8]) -> [UInt8] {
        var writer = ByteWriter(capacity: 64)
        tenant.withUnsafeBytes { tenant in
            topic.withUnsafeBytes { appendExact(tenant: tenant, filter: $0, into: &writer) }
        }
        return writer.array
    }

    /// Returns the bounds of a tenant's wildcard area. A topic query must go to every range that
    /// overlaps them.
    package static func wildcardBounds(tenant: [UInt8]) -> KeyBounds {
        var writer = ByteWriter(capacity: 64)
        writer.append(KeySchema.distWildcardArea)
        writer.append(keyString: tenant)
        return KeyBounds(prefix: writer.array)
    }

    static func append(
        tenant: UnsafeRawBufferPointer, filter: UnsafeRawBufferPointer,
        into writer: inout ByteWriter
    ) {
        if FilterShape(filter) == .exact {
            appendExact(tenant: tenant, filter: filter, into: &writer)
        } else {
            writer.append(KeySchema.distWildcardArea)
            writer.append(keyString: tenant)
            writer.append(keyString: filter)
        }
    }

    static func appendExact(
        tenant: UnsafeRawBufferPointer, filter: UnsafeRawBufferPointer,
        into writer: inout ByteWriter
    ) {
        writer.append(KeySchema.distExactArea)
        writer.append(bigEndian: KeySchema.bucket(tenant: tenant, id: filter))
        writer.append(keyString: tenant)
        writer.append(keyString: filter)
    }

    static func appendReceiver(_ item: RouteItem, into writer: inout ByteWriter) {
        if let groupKind = item.groupKind {
            writer.append(groupKind.rawValue + 2)
            writer.append(keyString: item.group)
        }
        if item.isStored {
            writer.append(RouteItem.storedKind)
            writer.append(keyString: item.clientID)
            return
        }
        writer.append(RouteItem.transientKind)
        writer.append(bigEndian: item.address.node.rawValue)
        writer.append(bigEndian: item.epoch.rawValue)
        writer.append(bigEndian: item.address.worker.rawValue)
        if item.groupKind != nil { writer.append(bigEndian: item.token) }
    }

    static func appendValue(_ item: RouteItem, into writer: inout ByteWriter) {
        writer.append(valueVersion)
        if item.isStored {
            writer.append(bigEndian: item.incarnation)
            writer.append(item.options)
            writer.append(bigEndian: item.subscriptionID)
        } else if item.groupKind == nil {
            writer.append(bigEndian: item.token)
        }
    }

    /// Returns the stored key-value pair of a route.
    package static func row(of route: Route) -> (key: [UInt8], value: [UInt8]) {
        route.withItem(.add) { item in
            var key = ByteWriter(capacity: 64)
            append(tenant: item.tenant, filter: item.filter, into: &key)
            appendReceiver(item, into: &key)
            var value = ByteWriter(capacity: 16)
            appendValue(item, into: &value)
            return (key.array, value.array)
        }
    }

    /// Decodes the route in a stored key-value pair. Returns nil if the pair is not a route.
    package static func decode(key: RawSpan, value: RawSpan) -> Route? {
        var reader = ByteReader(key)
        do throws(ByteShortage) {
            switch try reader.readUInt8(key) {
            case KeySchema.distExactArea: _ = try reader.readUInt16(key)
            case KeySchema.distWildcardArea: break
            default: return nil
            }
            let tenant = try reader.readKeyString(key)
            let filter = try reader.readKeyString(key)
            var kind = try reader.readUInt8(key)
            var group: RouteGroup?
            if kind > 2 {
                guard let known = GroupKind(rawValue: kind - 2) else { return nil }
                group = RouteGroup(kind: known, name: try reader.readKeyString(key))
                kind = try reader.readUInt8(key)
            }
            var values = ByteReader(value)
            guard try values.readUInt8(value) == valueVersion else { return nil }
            let receiver =
                kind == RouteItem.storedKind
                ? try stored(key, &reader, value, &values)
                : try transient(key, &reader, value, &values, isMember: group != nil)
            return Route(tenant: tenant, filter: filter, group: group, receiver: receiver)
        } catch {
            return nil
        }
    }

    private static func stored(
        _ key: RawSpan, _ reader: inout ByteReader, _ value: RawSpan, _ values: inout ByteReader
    ) throws(ByteShortage) -> RouteReceiver {
        .stored(
            clientID: try reader.readKeyString(key), incarnation: try values.readUInt64(value),
            options: try values.readUInt8(value), subscriptionID: try values.readUInt32(value))
    }

    private static func transient(
        _ key: RawSpan, _ reader: inout ByteReader, _ value: RawSpan, _ values: inout ByteReader,
        isMember: Bool
    ) throws(ByteShortage) -> RouteReceiver {
        let node = NodeID(try reader.readUInt64(key))
        let epoch = LivenessEpoch(try reader.readUInt64(key))
        let worker = WorkerIndex(try reader.readUInt16(key))
        let token = isMember ? try reader.readUInt64(key) : try values.readUInt64(value)
        return .transient(
            address: WorkerAddress(node: node, worker: worker), epoch: epoch, token: token)
    }

    /// Returns the nearest key at or after `key` that does not separate the routes of one filter.
    package static func normalised(_ key: [UInt8]) -> [UInt8]? {
        let span = key.span.bytes
        var reader = ByteReader(span)
        do throws(ByteShortage) {
            switch try reader.readUInt8(span) {
            case KeySchema.distExactArea: _ = try reader.readUInt16(span)
            case KeySchema.distWildcardArea: break
            default: return key
            }
            _ = try reader.skipKeyString(span)
            _ = try reader.skipKeyString(span)
        } catch {
            // The key ends before a complete filter, so it is already between filters.
            return key
        }
        if reader.isAtEnd { return key }
        return KeyBounds.successor(ofPrefix: Array(key[..<reader.offset]))
    }
}

/// Classifies a topic filter.
enum FilterShape {
    case exact, wildcard, invalid

    init(_ filter: UnsafeRawBufferPointer) {
        var wild = false
        var levelStart = 0
        for position in 0..<filter.count {
            let byte = filter[position]
            if byte == UInt8(ascii: "/") {
                levelStart = position + 1
            } else if byte == UInt8(ascii: "+") || byte == UInt8(ascii: "#") {
                let isLast = position + 1 == filter.count
                let ends = isLast || filter[position + 1] == UInt8(ascii: "/")
                guard position == levelStart, ends, isLast || byte == UInt8(ascii: "+") else {
                    self = .invalid
                    return
                }
                wild = true
            }
        }
        self = filter.isEmpty ? .invalid : wild ? .wildcard : .exact
    }
}

/// The limits of dist's tables and messages.
package enum DistLimits {
    /// The maximum number of items in one command. Their result codes must fit in a range's result.
    package static let itemsPerCommand = 16_384
    /// The maximum memory for one range's routes, in bytes. This is half of what handles can
    /// address.
    package static let rangeBytesMax = 1 << 32
    /// The maximum number of distinct (node, worker, epoch) triples that one range's routes can
    /// refer to.
    package static let addressesMax = 65_535
    /// The maximum bytes of receivers for one topic in one page of a response. The last batch of
    /// receivers may exceed it.
    package static let pageBytes = 64 << 10
    /// The maximum bytes of one response, across all its topics.
    package static let responseBytes = 256 << 10
    /// The maximum number of trie nodes visited for one page. If a page ends at this limit, the
    /// next query continues from there.
    package static let pageVisits = 4_096
    /// The maximum number of trie nodes visited for one response, across all its topics.
    package static let responseVisits = 16_384
    /// The byte and visit limits for a topic that is requested as a single page
    /// (`DistQuery.whole`).
    package static let wholeBytes = 64 << 20
    package static let wholeVisits = 1 << 20
    /// The maximum number of matching filters for which a topic's plan is shared with other topics.
    /// A topic with more filters gets its own plan.
    package static let sharedFiltersMax = 256
    /// The number of filters sampled to find a range's split point.
    package static let middleSamples = 1_024
    /// The number of receivers examined in one step of sweeping a fenced epoch.
    package static let sweepSlice = 4_096
}
