import Base
import Broker
import Dist
import Inbox
import KV
import NodeAPI
import Policy
import Retain
import SinkRuntime

extension Codec {
    /// The codecs, by the first word of a record's heading.
    static var all: [String: Codec] {
        var all = Dictionary(uniqueKeysWithValues: storedRecords.values)
        addInboxMessages(to: &all)
        addInboxResponses(to: &all)
        addRouteResponses(to: &all)
        addClusterMessages(to: &all)
        addAdminMessages(to: &all)
        return all
    }

    static var storedRecords: [StoredKind: (String, Codec)] {
        [
            .tenant: put(StoredTenant.self), .user: put(StoredUser.self),
            .rules: put(StoredRules.self), .ban: put(StoredBan.self),
            .apiKey: put(StoredAPIKey.self), .connector: put(StoredConnector.self),
            .stream: put(StoredStream.self), .group: put(StoredGroup.self),
            .purge: put(StoredPurge.self), .restorePause: put(StoredRestorePause.self),
            .deletedTenant: put(StoredDeletedTenant.self),
            .loginRequirement: put(StoredLoginRequirement.self),
        ]
    }

    private static func addInboxMessages(to all: inout [String: Codec]) {
        all["InboxCommand"] = Codec(InboxCommand.decode) { $0.encoded }
        all["InboxQuery"] = Codec({ $0.withUnsafeBytes(InboxQuery.decode) }, write: { $0.encoded })
        all["DelayCommand"] = Codec(DelayCommand.init(outboxEntry:)) { $0.outboxEntry }
        all["CreditMessage"] = buffer(CreditMessage.decode) { $0.encode }
        all["GroupCreditMessage"] = buffer(GroupCreditMessage.decode) { $0.encode }
        all["OwnerEvictMessage"] = buffer(OwnerEvictMessage.decode) { $0.encode }
        all["OwnerReleasedMessage"] = buffer(OwnerReleasedMessage.decode) { $0.encode }
        all["OwnerAnnounceMessage"] = buffer(OwnerAnnounceMessage.decode) { $0.encode }
        all["PushMessage"] = buffer(PushMessage.decode)
        all["GroupPushMessage"] = buffer(GroupPushMessage.decode)
        all["SharedPush"] = buffer(PushMessage.decodeShared)
        all["OutboxOutcomeMessage"] = buffer(OutboxOutcome.decode(message:))
    }

    private static func addInboxResponses(to all: inout [String: Codec]) {
        all["AttachResult"] = Codec(AttachResult.decode)
        all["DetachResult"] = Codec(DetachResult.decode)
        all["SubscriptionResult"] = Codec(SubscriptionResult.decode)
        all["CompleteIntentsResult"] = Codec(CompleteIntentsResult.decode)
        all["BatchResult"] = Codec(BatchResult.decode)
        all["OutboxPutResult"] = Codec(OutboxPutResult.decode)
        all["NumberResult"] = Codec(NumberResult.decode)
        all["ExpiryResult"] = Codec(ExpiryResult.decode)
        all["AuditPage"] = Codec(AuditPage.decode)
        all["PurgeResult"] = Codec(PurgeResult.decode)
        all["WithdrawalPage"] = Codec(WithdrawalPage.decode)
        all["TenantBacklogPage"] = Codec(TenantBacklogPage.decode)
        all["WithdrawResult"] = Codec(WithdrawResult.decode)
        all["FeedResult"] = Codec(FeedResult.decode)
        all["ClaimResponse"] = Codec(ClaimResponse.decode)
        all["OwnerResponse"] = Codec(OwnerResponse.decode)
        all["SessionSummary"] = Codec(SessionSummary.decode)
        all["SubscriptionsResponse"] = Codec(SubscriptionsResponse.decode)
        all["ShortcutResponse"] = Codec(ShortcutResponse.decode)
        all["QueueProgress"] = Codec(QueueProgress.decode)
        all["SearchResponse"] = Codec(SearchResponse.decode)
        all["GroupsResponse"] = Codec(GroupsResponse.decode)
        all["BacklogPage"] = Codec(BacklogPage.decode)
        all["PeekResponse"] = Codec(PeekResponse.decode)
        all["RecordsResponse"] = Codec(RecordsResponse.decode)
        all["PartitionState"] = Codec(PartitionState.decode)
        all["StreamPage"] = Codec(StreamPage.decode)
        all["StreamUpdate"] = Codec(StreamUpdate.decode)
        all["DelayedPage"] = Codec(DelayedPage.decode)
        all["OutboxOutcome"] = Codec(OutboxOutcome.decode(response:))
        all["PendingSources"] = Codec(PendingSources.decode(response:))
        all["StoredReplays"] = Codec(StoredReplay.decodeList)
        all["DeclarationRevision"] = Codec(GroupDeclaration.revision(in:))
        all["InsertResult"] = span { bytes -> Any? in
            guard let result = InsertResult(bytes) else { return nil }
            return (outcomes: (0..<result.count).map { result[$0] }, dropped: result.droppedOldest)
        }
    }

    private static func addRouteResponses(to all: inout [String: Codec]) {
        all["RouteResult"] = span { RouteResultDecoder.codes($0) }
        all["RetainResult"] = span { RetainResultDecoder.results($0) }
        all["RetainResponse"] = span { RetainResponse($0) }
        all["RetainPosition"] = Codec(
            { $0.withRawSpan { RetainPosition($0) } }, write: { $0.encoded })
        all["MatchResponse"] = span { bytes -> Any? in
            var plan = PlanDraft()
            guard var head = MatchResponse(bytes), let topic = head.nextTopic(bytes),
                plan.merge(bytes, topic.receivers)
            else { return nil }
            return (
                stamp: head.stamp, patchNumber: head.patchNumber, hasMore: topic.hasMore,
                mustRestart: topic.mustRestart, cursor: bytes.array(topic.cursor),
                transients: plan.transients, stored: plan.stored, groups: plan.groups
            )
        }
    }

    private static func addClusterMessages(to all: inout [String: Codec]) {
        all["NodeRegistryCommand"] = span({ try NodeRegistryCommand($0) }, { $0.encode })
        all["RebalanceMessage"] = span({ try RebalanceMessage($0) }, { $0.encode })
        all["VerificationMessage"] = span({ try VerificationMessage($0) }, { $0.encode })
        all["RecoveryMessage"] = span({ try RecoveryMessage($0) }, { $0.encode })
        all["CacheLeaseGrant"] = span({ try CacheLeaseGrant($0) }, { $0.encode })
        all["CacheInvalidation"] = span({ try CacheInvalidation($0) }, { $0.encode })
        all["LoadUpdate"] = span({ try LoadUpdate($0) }, { $0.encode })
        all["OwnerResyncRequest"] = span({ try OwnerResyncRequest($0) }, { $0.encode })
        all["RangeReport"] = span(
            { try RangeReport($0) },
            { report in { report.encode(into: &$0) } })
        all["LinkReport"] = reader({ try LinkReport($0, reader: &$1) }, { $0.encode })
        all["SnapshotPartMessage"] = reader(
            { try SnapshotPartMessage($0, reader: &$1) }, { $0.encode })
        all["SnapshotStatus"] = reader({ try SnapshotStatus($0, reader: &$1) }, { $0.encode })
        all["ReplicaName"] = reader({ try ReplicaName($0, reader: &$1) }, { $0.encode })
        all["MessageEnvelope"] = Codec(unwrap) { node, client, record in
            var bytes = record
            MessageEnvelope.wrap(&bytes, of: client, on: node)
            return bytes
        }
    }

    private static func unwrap(_ bytes: [UInt8]) throws -> (NodeID, ClientIdentity, [UInt8])? {
        let envelope = MessageEnvelope(bytes)
        guard let node = envelope.node, let identity = envelope.identity else { return nil }
        let client = try ClientIdentity(
            identity.span.bytes, tenant: .standard, clientID: "", on: node)
        return (node, client, Array(bytes[envelope.recordOffset...]))
    }

    private static func addAdminMessages(to all: inout [String: Codec]) {
        all["NodeRequest"] = Codec(
            { $0.withRawSpan { NodeRequest.decode(envelope: $0) } },
            write: { $0.request?.envelope(ticket: $0.ticket, to: $0.address) ?? [] })
        all["AdminResponse"] = Codec(AdminResponse.decode) { response in
            guard case .snapshot = response else { return response.encoded }
            return withoutLaterMetrics(response.encoded)
        }
        all["PartitionReport"] = Codec({ try PartitionReport($0) }, write: { $0.encoded })
    }

    /// A release may append metrics to both lists of a snapshot. This keeps what the records have:
    /// the first two values and the first histogram.
    private static func withoutLaterMetrics(_ snapshot: [UInt8]) -> [UInt8] {
        let histogramBytes = 4 + 8 * LatencyHistogram.bucketCount + 8
        let values = snapshot.dropFirst(8).prefix(8 * MetricID.allCases.count)
        let histograms = snapshot.suffix(histogramBytes * LatencyID.allCases.count)
        let parts: [ArraySlice<UInt8>] = [
            snapshot.prefix(4), [0, 0, 0, 2], values.prefix(2 * 8),
            snapshot[values.endIndex..<histograms.startIndex - 4], [0, 0, 0, 1],
            histograms.prefix(histogramBytes),
        ]
        return Array(parts.joined())
    }

    /// The command of the system range that stores one record.
    private static func put<Record: StoredRecord>(_ type: Record.Type) -> (String, Codec) {
        func read(_ command: [UInt8]) throws -> Record? {
            var reader = ByteReader(offset: 1, end: command.count)
            let batch = try StoredChange.decode(command.span.bytes, &reader)
            var configuration = StoredConfiguration()
            _ = configuration.apply(batch, in: VersionRange.supported.newest) { _, _ in }
            let stored: Versioned<Record>? = configuration.record(batch[0].key)
            return stored?.record
        }
        let codec = Codec(read) { record in
            let change = try StoredChange.put(record)
            return written { SystemMachine.encode([change], into: &$0) }
        }
        return ("\(type)", codec)
    }
}
