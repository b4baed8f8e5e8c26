import Base
import JSONCoding
import Queues
import SinkRuntime

extension ConnectorStatus {
    /// The whole has the same members as each partition: the worst state, the sums, and the latest
    /// times.
    func json(for request: AdminRequest) -> JSONValue {
        let now = request.wallTime
        let followsRelease6 = record.followsRelease6(in: request.configurationStore.snapshot)
        let definition = try? ConnectorDefinition(record).following(release6: followsRelease6)
        let outline = definition?.outline
        let isAdministrator = request.caller.tenant == nil && request.caller.role == .admin
        let list = partitions.enumerated().map { number, partition in
            let own = JSONValue.fields([
                "partition": .integer(number), "owner": partition.owner.map(JSONValue.text),
            ])
            return Self.add([partition], to: own, now)
        }
        let head = JSONValue.fields([
            "name": .text(record.name), "tenant": .text(record.tenant.text),
            "kind": .text(outline?.kind ?? ""), "summary": .text(outline?.summary ?? ""),
            "topics": .list((outline?.topics ?? []).map(JSONValue.text)),
            "revision": .integer(Int(clamping: revision)), "paused": .flag(record.isPaused),
            "deadLetters": .integer(deadLetters.messages), "partitions": .list(list),
            "deadLetterBytes": .nonZero(UInt64(deadLetters.bytes)),
            "warnings": definition?.warning.map { .list([.text($0)]) },
            "definition": isAdministrator ? try? JSONReader.decode(record.definition) : nil,
        ])
        return Self.add(partitions, to: head, now)
    }

    private static func add(_ partitions: [Partition], to object: JSONValue, _ now: WallTime)
        -> JSONValue
    {
        let (reports, queues) = (partitions.map(\.report), partitions.map(\.queue))
        let worst =
            reports.max {
                ($0.state.rawValue, $0.lastErrorAt) < ($1.state.rawValue, $1.lastErrorAt)
            }
            ?? PartitionReport()
        let counts = reports.map(\.counts).reduce(SinkCounts(), +)
        let numbers: KeyValuePairs<String, Int> = [
            "backlog": queues.map(\.messages).reduce(0, +),
            "backlogBytes": queues.map(\.bytes).reduce(0, +),
            "oldestAgeSeconds": queues.map { $0.ageSeconds(at: now) }.max() ?? 0,
            "delivered": counts.delivered, "retried": counts.retried, "dropped": counts.dropped,
            "deadLettered": counts.deadLettered, "filtered": counts.filtered,
        ]
        let others = JSONValue.fields([
            "state": .text("\(worst.state)"),
            "lastError": worst.lastError.isEmpty ? nil : .text(worst.lastError),
            "lastErrorAt": JSONValue(worst.lastErrorAt),
            "lastConfirmedAt": JSONValue(reports.map(\.lastConfirmedAt).max() ?? .zero),
        ])
        let members = [object, others].flatMap { $0.members ?? [] }
        return .object(members + numbers.map { JSONMember($0, .integer($1)) })
    }
}

extension JSONValue {
    /// Nil for the time zero, which stands for never.
    init?(_ time: WallTime) {
        guard time != .zero else { return nil }
        self = .integer(Int(clamping: time.milliseconds))
    }
}
