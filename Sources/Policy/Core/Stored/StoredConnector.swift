import Base

/// A sink or a source. Its name is unique in the cluster, so its key has no tenant. Stored from
/// `ClusterVersion.isolation`.
///
/// ```
///   name:   sink/NAME or source/NAME
///   value:  number u64 | partitions u8 | flags u8 (1 paused, 2 deleted, 4 awaits retained,
///           8 overrides origin, 16 has handover, 32 paused by a restore, 64 has earlier
///           selections) | ID offset u64 | tenant, or * for all | 0 | [ routes, for * | ]
///           [ handover | ] [ earlier selections | ] definition
/// ```
package struct StoredConnector: StoredRecord {
    /// Whether messages leave the cluster or enter it.
    package enum Role: String, CaseIterable, Sendable {
        case sink, source
    }

    package static let kind = StoredKind.connector
    package static let partitionsMax = 64
    fileprivate static let allTenantsText = "*"
    /// The position of the tenant in `value`.
    fileprivate static let tenantOffset = 18
    private static let definitionBytesMax = 1 << 20

    package let role: Role
    package let name: String
    /// Nil in a sink for all tenants, which thus equals no tenant in a comparison.
    package let tenant: TenantName?
    /// Set exactly if `tenant` is nil.
    package let allTenants: AllTenantsRoutes?
    /// A random number that distinguishes the queues from those of earlier records with this name.
    package let number: UInt64
    package let partitions: Int
    /// JSON, which the module `Sinks` reads.
    package var definition: [UInt8]
    /// Added to the incarnation in message IDs. A restore changes it, because the restored queues
    /// use sequence numbers again, and a destination would take new messages for duplicates.
    package var idOffset: UInt64 = 0
    /// An operator has paused it. It stays connected.
    package var isPaused = false
    /// It opens no connection, because the original may still use the same remote session or
    /// consumer group. Stored from `ClusterVersion.purges`.
    package var isPausedByRestore = false
    /// The record is a tombstone, and is removed after its queues.
    package var isDeleted = false
    /// The matching retained messages have yet to be queued.
    package var awaitsRetained = false
    /// Reverses `StoredConfiguration.comesFromRelease6` for this sink's syntax.
    package var overridesOrigin = false
    /// Set from when `from` is added or removed until the old source is finished.
    package var handover: SinkHandover?
    package var earlier = EarlierSelections()

    package init(
        _ role: Role, name: String, tenant: TenantName, number: UInt64, partitions: Int,
        definition: [UInt8]
    ) {
        self.init(role, name, tenant, nil, number, partitions, definition)
    }

    package init(
        sinkForAllTenants name: String, _ routes: AllTenantsRoutes, number: UInt64, partitions: Int,
        definition: [UInt8]
    ) {
        self.init(.sink, name, nil, routes, number, partitions, definition)
    }

    private init(
        _ role: Role, _ name: String, _ tenant: TenantName?, _ allTenants: AllTenantsRoutes?,
        _ number: UInt64, _ partitions: Int, _ definition: [UInt8]
    ) {
        self.role = role
        self.name = name
        self.tenant = tenant
        self.allTenants = allTenants
        self.number = number
        self.partitions = partitions
        self.definition = definition
    }

    package var key: StoredKey { .connector(role, name) }

    /// The tenant of its partitions' queues. In a sink for all tenants, those stay empty and only
    /// decide who owns each partition.
    package var homeTenant: TenantName { tenant ?? .standard }

    /// The tenant as its definition spells it.
    package var tenantText: String { tenant?.text ?? Self.allTenantsText }

    package var forwardsMessages: Bool { !isPaused && !isPausedByRestore }

    package func followsRelease6(in configuration: StoredConfiguration) -> Bool {
        configuration.comesFromRelease6 != overridesOrigin
    }

    package var problem: String? {
        guard TenantName(name) != nil else {
            return "the name of a \(role) must have 1 to 64 letters, digits, '-', '_' and '.', and "
                + "cannot begin with '-' or '.'"
        }
        guard (1...Self.partitionsMax).contains(partitions) else {
            return "a sink must have 1 to \(Self.partitionsMax) partitions"
        }
        return definition.count <= Self.definitionBytesMax ? nil : "the definition exceeds 1 MiB"
    }

    package var value: [UInt8] {
        var flags: UInt8 = (isPaused ? 1 : 0) | (isDeleted ? 2 : 0) | (awaitsRetained ? 4 : 0)
        if overridesOrigin { flags |= 8 }
        if handover != nil { flags |= 16 }
        if isPausedByRestore { flags |= 32 }
        let selections = earlier.entries.isEmpty ? [] : earlier.encoded
        if !selections.isEmpty { flags |= 64 }
        let rest = [allTenants?.encoded ?? [], handover?.encoded ?? [], selections, definition]
        let head = number.bigEndianBytes + [UInt8(clamping: partitions), flags]
        return Array(
            ([head, idOffset.bigEndianBytes, Array(tenantText.utf8), [0]] + rest).joined())
    }

    package init?(key: StoredKey, value: [UInt8]) {
        let parts = String(decoding: key.name, as: UTF8.self).split(separator: "/")
        guard parts.count == 2, let role = Role(rawValue: String(parts[0])),
            let end = value.dropFirst(Self.tenantOffset).firstIndex(of: 0)
        else { return nil }
        let text = String(decoding: value[Self.tenantOffset..<end], as: UTF8.self)
        let (tenant, rest) = (TenantName(text), Array(value[(end + 1)...]))
        let isForAll = role == .sink && text == Self.allTenantsText
        let routes = isForAll ? rest.withRawSpan({ try? AllTenantsRoutes($0) }) : nil
        guard tenant != nil || routes != nil else { return nil }
        self.init(
            role, String(parts[1]), tenant, routes, UInt64(bigEndianBytes: value[...]),
            Int(value[8]), Array(rest.dropFirst(routes?.encoded.count ?? 0)))
        if value[9] & 16 != 0 {
            guard let found = definition.withRawSpan({ try? SinkHandover($0) }),
                found.has(partitions, found.queueStarts, found.queueEnds)
            else { return nil }
            handover = found
            definition = Array(definition.dropFirst(found.encoded.count))
        }
        if value[9] & 64 != 0 {
            guard let found = definition.withRawSpan({ try? EarlierSelections($0) }),
                found.isValid(partitions: partitions)
            else { return nil }
            earlier = found
            definition = Array(definition.dropFirst(found.encoded.count))
        }
        guard problem == nil else { return nil }
        idOffset = UInt64(bigEndianBytes: value[10...])
        isPaused = value[9] & 1 != 0
        isDeleted = value[9] & 2 != 0
        awaitsRetained = value[9] & 4 != 0
        overridesOrigin = value[9] & 8 != 0
        isPausedByRestore = value[9] & 32 != 0
    }
}

extension StoredChange {
    /// Whether it stores a record that needs `ClusterVersion.hasSinksForAllTenants`.
    package var storesSinkForAllTenants: Bool {
        guard key.kind == .connector, let value else { return false }
        return StoredConnector(key: key, value: value)?.allTenants != nil
    }
}

extension StoredConfiguration {
    /// Without tombstones.
    package var sinksForAllTenants: [StoredConnector] {
        var sinks: [StoredConnector] = []
        self[.connector].scan(from: []) { pair in
            // Every worker asks after each change, so the other records are not decoded.
            let tenant = pair.recordValue.dropFirst(StoredConnector.tenantOffset)
            guard tenant.starts(with: StoredConnector.allTenantsText.utf8) else { return true }
            if let sink = Versioned<StoredConnector>(pair)?.record, !sink.isDeleted {
                sinks.append(sink)
            }
            return true
        }
        return sinks
    }
}
