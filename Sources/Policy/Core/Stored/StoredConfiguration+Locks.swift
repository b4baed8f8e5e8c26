/// A locked ban or rule set can be replaced or deleted only with a key that has no tenant.
extension StoredConfiguration {
    /// What a key that is limited to a tenant may do with a batch.
    package enum LockCheck: Equatable, Sendable {
        /// The batch, with conditions under which it applies only to the records that were checked.
        case allowed([StoredChange])
        case locked(StoredKind)
        /// One of the batch's own conditions does not hold at this revision.
        case conflict
    }

    package func checkLocks(_ batch: [StoredChange]) -> LockCheck {
        var checked: [StoredChange] = []
        var seen: Set<StoredKey> = []
        for change in batch {
            let key = change.key
            guard seen.insert(key).inserted else {
                checked.append(change)
                continue
            }
            let pair = self[key.kind][key.bytes]
            if let pair, Self.isLocked(pair, key.kind) { return .locked(key.kind) }
            guard change.condition.holds(pair?.revision) else { return .conflict }
            let condition: StoredChange.Condition = pair.map { .revision($0.revision) } ?? .absent
            checked.append(StoredChange(key: key, value: change.value, condition: condition))
        }
        return .allowed(checked)
    }

    /// A record that cannot be decoded counts as locked.
    private static func isLocked(_ pair: SortedPairs.Pair, _ kind: StoredKind) -> Bool {
        switch kind {
        case .ban: Versioned<StoredBan>(pair)?.record.isLocked ?? true
        case .rules: Versioned<StoredRules>(pair)?.record.isLocked ?? true
        case .tenant, .user, .apiKey, .connector, .stream, .group, .purge, .restorePause,
            .deletedTenant, .loginRequirement:
            false
        }
    }
}

extension StoredKind {
    package var canBeLocked: Bool { self == .ban || self == .rules }
}
