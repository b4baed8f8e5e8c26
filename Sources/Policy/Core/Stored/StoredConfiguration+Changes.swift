import Base

/// Changes to the replicated configuration. They depend only on their arguments, so that every
/// replica reaches the same state.
extension StoredConfiguration {
    /// Receives each pair to write to disk. A nil value deletes the pair.
    package typealias Write = (_ key: [UInt8], _ value: [UInt8]?) -> Void

    /// The key of `revisions`. The keys of records begin with their kind, which is never 0.
    private static let revisionsKey: [UInt8] = [0]
    /// The most expired bans that one call of `removeExpiredBans` deletes.
    private static let expiredPerCall = 1_000

    /// Applies a batch completely or not at all.
    package mutating func apply(
        _ batch: [StoredChange], in version: ClusterVersion = VersionRange.supported.newest,
        write: Write
    ) -> StoredOutcome {
        var check = StoredBatchCheck(version)
        var existed: [Bool] = []
        for (index, change) in batch.enumerated() {
            let current = check.entry(of: change.key, in: self)
            guard change.condition.holds(current?.revision), !isRefusedByDeletion(change) else {
                return .conflict(index: index, revision: current?.revision)
            }
            guard check.add(change, replacing: current, in: self) else {
                return .full(index: index)
            }
            existed.append(current != nil)
        }
        var effective = zip(batch, existed).filter { $0.value != nil || $1 }.map(\.0)
        if version.remembersDeletedTenants {
            effective += effective.compactMap(deletionChange(following:))
        }
        commit(effective, annotates: version.annotatesRecords, write)
        return .applied(revision: revision, existed: existed)
    }

    /// When the next ban expires.
    package var nextExpiry: WallTime {
        banExpiries.first(from: []).map { WallTime(milliseconds: UInt64(bigEndianBytes: $0.key)) }
            ?? .distantFuture
    }

    package mutating func removeExpiredBans(at now: WallTime, write: Write) {
        var expired: [StoredChange] = []
        banExpiries.scan(from: []) { pair in
            guard UInt64(bigEndianBytes: pair.key) <= now.milliseconds else { return false }
            if let key = StoredKey(bytes: pair.key.dropFirst(8)) { expired.append(.delete(key)) }
            return expired.count < Self.expiredPerCall
        }
        commit(expired, write)
    }

    /// Restores a pair that was passed to a `Write`. Ignores kinds that this release does not know.
    package mutating func load(key: [UInt8], value: [UInt8]) {
        if key == Self.revisionsKey {
            revisions = StoredRevisions(bytes: value)
            restrictions.add(revisions.restriction, for: nil)
            purgeSteps.add(revisions[.purge], for: nil)
        } else if let kind = key.first.flatMap(StoredKind.init) {
            set(key, of: kind, to: value)
        }
    }

    private mutating func commit(_ changes: [StoredChange], annotates: Bool = false, _ write: Write)
    {
        guard !changes.isEmpty else { return }
        revisions.last += 1
        let revision = revisions.last
        for change in changes {
            let key = change.key.bytes
            if mayRestrict(change, key) {
                revisions.restriction = revision
                restrictions.add(
                    revision, for: change.key.tenant,
                    named: subject(of: change).map { [$0] })
            }
            if change.key.kind == .purge, change.key.name.isEmpty {
                purgeSteps.add(revision, for: change.key.tenant)
            }
            revisions[change.key.kind] = revision
            var written = revision
            if annotates, change.keepsRevision, case .revision(let kept) = change.condition {
                written = kept
            }
            let value = change.value.map { written.bigEndianBytes + $0 }
            set(key, of: change.key.kind, to: value)
            write(key, value)
        }
        write(Self.revisionsKey, revisions.bytes)
    }

    /// The name that a restricting change concerns. Nil if it may concern clients of any name.
    private func subject(of change: StoredChange) -> RestrictedName? {
        let name = String(decoding: change.key.name, as: UTF8.self)
        switch change.key.kind {
        case .user, .purge: return name.isEmpty ? nil : RestrictedName(name)
        case .ban:
            switch change.value.flatMap({ StoredBan(key: change.key, value: $0) })?.target {
            case .client(let name), .user(let name): return RestrictedName(name)
            case .network(let network) where network.prefixCount == 128:
                return RestrictedName(address: network.address)
            case .network, .certificate, nil: return nil
            }
        case .tenant, .rules, .apiKey, .connector, .stream, .group, .restorePause, .deletedTenant,
            .loginRequirement:
            return nil
        }
    }

    /// Whether connections must be checked again after this change. A new user needs no check.
    private func mayRestrict(_ change: StoredChange, _ key: [UInt8]) -> Bool {
        switch change.key.kind {
        case .tenant: change.value == nil
        case .user: self[.user][key].map { $0.recordValue != change.value?[...] } ?? false
        case .rules: true
        // Clients cause flapping bans, and must not be able to cause a scan of all connections.
        case .ban:
            change.value.map { StoredBan(key: change.key, value: $0)?.origin == nil } ?? false
        case .purge: change.value != nil && self[.purge][key] == nil
        case .deletedTenant, .loginRequirement: change.value != nil
        case .apiKey, .connector, .stream, .group, .restorePause: false
        }
    }

    /// Sets or removes a pair, and keeps the indexes equal to the maps.
    private mutating func set(_ key: [UInt8], of kind: StoredKind, to value: [UInt8]?) {
        switch kind {
        case .ban:
            Self.update(&banExpiries, prefixCount: 8, key, from: maps[kind.index][key], to: value)
        case .apiKey:
            Self.update(
                &keyDigests, prefixCount: StoredAPIKey.digestBytes, key,
                from: maps[kind.index][key], to: value)
        case .tenant, .user, .rules, .connector, .stream, .group, .purge, .restorePause,
            .deletedTenant, .loginRequirement:
            break
        }
        if let value { maps[kind.index].put(key, value) } else { maps[kind.index].remove(key) }
    }

    /// Updates an index whose keys are the start of a record's value, and then the record's key.
    private static func update(
        _ index: inout SortedPairs, prefixCount: Int, _ key: [UInt8], from old: SortedPairs.Pair?,
        to value: [UInt8]?
    ) {
        if let old, old.recordValue.count >= prefixCount {
            index.remove(old.recordValue.prefix(prefixCount) + key)
        }
        if let new = value?.dropFirst(8), new.count >= prefixCount {
            index.put(new.prefix(prefixCount) + key, [])
        }
    }
}
