import Base
import Inbox
import KV
import NodeAPI
import Policy
import Retain

/// Carries out the steps of the purge of a tenant or a user.
extension AdminHandler {
    /// Whether the API may publish and create sessions in this tenant.
    func admitsData(of tenant: TenantName) -> Bool {
        services.tenants.admits(tenant)
            && services.options.configurationStore?.snapshot.isPurging(tenant) != true
    }

    func purgeInbox(
        _ purge: StoredPurge, from key: [UInt8], through: UInt64,
        _ respond: @escaping Responder<PurgeProgress>
    ) {
        let bucket = key.prefix(2).reduce(UInt16(0)) { $0 << 8 | UInt16($1) }
        let command = InboxCommand.purge(
            PurgeCommand(
                tenant: purge.tenant.bytes, user: Array((purge.user ?? "").utf8),
                firstBucket: bucket, through: through))
        propose(command.encoded, at: InboxKeys.bucketStart(bucket), respond) { bytes in
            guard let result = PurgeResult.decode(bytes.array) else {
                return respond(.failure(.unavailable))
            }
            var progress = PurgeProgress()
            progress.data.sessions = result.sessions
            progress.data.backlogs = result.backlogs
            progress.data.delayedMessages = result.delayedMessages
            progress.isEmpty = result.records == 0
            progress.newest = result.newest
            progress.next = result.nextBucket.map(InboxKeys.bucketStart) ?? []
            respond(.success(progress))
        }
    }

    func purgeRetained(
        _ tenant: TenantName, from key: [UInt8], through: UInt64,
        _ respond: @escaping Responder<PurgeProgress>
    ) {
        var command = RetainCommandEncoder()
        command.purge(tenant.bytes, through: through)
        propose(command.writer.array, to: .retain, at: key, respond) { [self] bytes in
            guard let result = RetainResultDecoder.results(bytes)?.first, result.code.isDone else {
                return respond(.failure(.unavailable))
            }
            // The range's end is read after the command, so that a split cannot hide a part.
            var list = AdminList(tenant: tenant)
            list.pattern = Array("#".utf8)
            list.cursor = RetainPosition(key: key).encoded
            list.limit = 1
            readPage(list, hasRecords: false, respond) { page, _, _ in
                var progress = PurgeProgress()
                progress.data.retainedMessages = Int(clamping: result.version)
                progress.isEmpty = result.version == 0
                progress.newest = page.lastVersion
                progress.next = page.rangeEnd ?? []
                respond(.success(progress))
            }
        }
    }
}
