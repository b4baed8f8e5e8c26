import APIModel
import Admin
import Base
import HTTP
import Policy
import Queues

/// What the endpoints of the replicated configuration share: its view, conditions and changes.
extension AdminRequest {

    /// The current time, for expiry and creation times.
    var wallTime: WallTime { .current }

    /// This node's view, unless it may still lack changes from before the node started.
    func storedConfiguration() throws(Problem) -> StoredConfiguration {
        guard configurationStore.isCurrent else {
            throw Problem(
                .serviceUnavailable, "starting",
                "the node has not loaded the cluster's configuration; retry or use another node"
            ).retryAfterOneSecond
        }
        return configurationStore.snapshot
    }

    // MARK: Tenants

    /// Whether the query has `allTenants=true`, which excludes `tenant` and the `others`.
    func wantsAllTenants(without others: String...) throws(Problem) -> Bool {
        guard try flag("allTenants") == true else { return false }
        try caller.requireCluster("a list of all tenants")
        for name in ["tenant"] + others where query(name) != nil {
            throw .badRequest("queryInvalid", "'allTenants' and '\(name)' are mutually exclusive")
        }
        return true
    }

    /// Responds with the page of records that the query selects.
    func page<Record: StoredRecord, Item>(
        of type: Record.Type, in scope: StoredConfiguration.Scope, limitMax: Int = .max,
        _ view: (Versioned<Record>) -> Item
    ) throws(Problem) -> Output<Page<Item>> {
        let (limit, cursor) = (min(try limit(), limitMax), try PageCursor(query("cursor")))
        let page = try storedConfiguration().page(
            of: type, in: scope, prefix: query("prefix") ?? "", cursor: cursor.inner, limit: limit)
        return .json(Page(page.items.map(view), cursor: PageCursor(next: page.cursor)?.text))
    }

    // MARK: Changes

    /// The condition in `If-Match` or `If-None-Match`; `always` if the request has neither. Of a
    /// list of ETags, it takes the one that a record with one of the `keys` has, or the newest.
    func condition(on keys: StoredKey...) throws(Problem) -> StoredChange.Condition {
        switch (headers["if-match"], headers["if-none-match"]) {
        case (nil, nil): return .always
        case (nil, "*"?): return .absent
        case ("*"?, nil): return .present
        case (let tags?, nil):
            let listed = tags.split { ", \t".contains($0) }.compactMap(Self.revision)
            let current = keys.compactMap(configurationStore.snapshot.revision(ofRecord:))
            if let revision = current.first(where: listed.contains) ?? listed.max() {
                return .revision(revision)
            }
        case (_, _?): break
        }
        throw .badRequest(
            "conditionInvalid",
            "send either If-Match with * or ETags in double quotes, or If-None-Match: *")
    }

    /// A proxy marks an ETag as weak when it compresses the response. It names the same revision.
    private static func revision(in tag: Substring) -> UInt64? {
        let quoted = tag.hasPrefix("W/") ? tag.dropFirst(2) : tag
        guard quoted.first == "\"", quoted.last == "\"" else { return nil }
        return UInt64(quoted.dropFirst().dropLast())
    }

    /// Applies a batch. Returns nil if one of its conditions does not hold.
    func change(_ batch: [StoredChange]) async throws(Problem) -> AppliedChange? {
        guard caller.tenant != nil, batch.contains(where: \.key.kind.canBeLocked) else {
            return try await propose(batch)
        }
        return try await changeUnlocked(batch)
    }

    /// Like `change`, but does not check for locked records.
    func propose(_ batch: [StoredChange]) async throws(Problem) -> AppliedChange? {
        let (store, growth) = (configurationStore, try admit(batch))
        defer { store.finish(growth) }
        let response = await client.ask(.changeConfiguration(batch), .any(0))
        if case .refused(let failure) = response { throw Problem(changeRefused: failure) }
        guard case .configurationChanged(let outcome) = response else {
            throw Problem(changeRefused: .unknown)
        }
        switch outcome {
        case .applied(let revision, let existed):
            return AppliedChange(revision: revision, existed: existed)
        case .conflict(let index, let revision):
            // If the condition has held, the deletion of the tenant has refused the change.
            guard let change = batch.dropFirst(index).first, change.condition.holds(revision),
                change.key.kind != .deletedTenant, let tenant = change.key.tenant
            else { return nil }
            let stored = try await currentConfiguration()
            guard change.key.kind != .tenant, stored.isDeleted(tenant), !stored.isPurging(tenant)
            else { throw Problem(.conflict, "tenantBeingPurged", StoredPurge.refusal(for: tenant)) }
            throw Problem(.conflict, "tenantDeleted", StoredDeletedTenant.refusal(for: tenant))
        case .full(let index):
            let kind = batch[min(index, batch.count - 1)].key.kind
            throw .quota(
                "the limit of \(StoredLimits.countMax(of: kind)) records of kind '\(kind)' or of "
                    + "\(StoredLimits.bytesMax >> 30) GiB in total is reached; delete some")
        }
    }

    private func admit(_ batch: [StoredChange]) throws(Problem) -> StoredQuota.Growth {
        do {
            return try configurationStore.admit(batch, isTenantKey: caller.tenant != nil)
        } catch {
            throw .quota(error.text)
        }
    }

    /// Creates or replaces a record under the request's condition. `subject` names it in errors.
    func put(_ record: some StoredRecord, _ subject: String) async throws(Problem) -> AppliedChange
    {
        let put = try StoredChange.checkedPut(record, if: condition(on: record.key))
        guard let applied = try await change([put]) else { throw .conditionFailed(subject) }
        return applied
    }

    /// Deletes a record that exists, under the request's condition.
    func delete(_ key: StoredKey, _ subject: String) async throws(Problem) -> Output<Never> {
        _ = try await delete(key, subject, with: [])
        return .nothing
    }

    /// Like `delete`, and applies `others` in the same batch.
    func delete(_ key: StoredKey, _ subject: String, with others: [StoredChange])
        async throws(Problem) -> AppliedChange
    {
        let condition = try condition(on: key)
        guard condition != .absent else {
            throw .badRequest("conditionInvalid", "If-None-Match does not apply to DELETE")
        }
        let isPlain = condition == .always
        let batch: [StoredChange] = [.delete(key, if: isPlain ? .present : condition)] + others
        guard let applied = try await change(batch) else {
            throw isPlain ? .notFound(subject) : .conditionFailed(subject)
        }
        return applied
    }

    /// Applies the batch of an import, which has no conditions.
    func importBatch(_ batch: [StoredChange]) async throws(Problem) -> ImportedBody {
        let existed = batch.isEmpty ? [] : try await change(batch)?.existed ?? []
        return ImportedBody(existed: existed)
    }
}

/// The result of a batch that was applied.
struct AppliedChange {
    let revision: UInt64
    /// For each change, whether its record existed before.
    let existed: [Bool]

    /// The response for a batch with one record.
    func response<Body: ResponseBody>(_ body: Body) -> Output<Body> {
        .versioned(body, revision, status: existed == [false] ? .created : .ok)
    }
}

extension StoredChange {
    static func checkedPut(
        _ record: some StoredRecord, if condition: Condition = .always
    ) throws(Problem) -> StoredChange {
        do {
            return try .put(record, if: condition)
        } catch {
            throw .invalidRecord(error.description)
        }
    }
}
