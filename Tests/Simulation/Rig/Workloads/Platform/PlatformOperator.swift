import Base
import Inbox
import NodeAPI
import Policy
import Queues
import SinkRuntime

private let name = WorkloadKind.platform.tenant

/// The requests with which an operator manages the sink of a `PlatformWorkload`. It tells the
/// ledger when each began and was confirmed. Its methods are scripts.
final class PlatformOperator {
    private static let shortQueueBytes = 256 << 10
    private static let shortLetterBytes = 1 << 10

    private let world: World
    private let ledger: PlatformLedger
    /// Nil unless the sink exists for certain.
    private(set) var record: StoredConnector?
    var takesAlarms = false
    /// Whether every refused message becomes a dead letter, and finds room.
    var acceptsAllLetters = false

    init(_ world: World, _ ledger: PlatformLedger) { (self.world, self.ledger) = (world, ledger) }

    private var filters: [String] {
        [world.scenario.has(.takesAllTopics) ? "#" : "readings/#"]
            + (takesAlarms ? ["alarms/+"] : [])
    }

    private var json: [UInt8] {
        let scenario = world.scenario
        var fields = [
            #""tenant": "*""#, #""topics": \#(filters)"#,
            #""partitions": \#(scenario[.platformPartitions])"#,
            scenario.has(.republishes)
                ? #""republish": {"tenant": "\#(name)", "topic": "${tenant}/${topic}"}"#
                : #""custom": {"name": "model"}"#,
        ]
        if scenario.has(.floodSink) {
            fields.append(#""batch": {"messages": \#(PlatformWorkload.floodBatch)}"#)
        }
        if scenario.has(.shortTenantQueues) {
            fields.append(#""queueBytes": \#(Self.shortQueueBytes)"#)
        }
        if acceptsAllLetters {
            fields.append(#""deadLetters": {"blockAfter": 0}"#)
        } else if scenario.has(.shortLetters) {
            fields.append(#""deadLetters": {"queueBytes": \#(Self.shortLetterBytes)}"#)
        }
        return Array("{\(fields.joined(separator: ", "))}".utf8)
    }

    private func put(_ channel: NodeChannel) throws -> StoredConnector {
        try SinkAdministration(role: .sink, channel: channel).put(
            ConnectorDefinition(.sink, name: name.text, json: json)
        ).status.record
    }

    func define() {
        ledger.setFilters(filters) {
            awaitUpgrade()
            record = world.insist(on: "a sink for all tenants", put)
        }
    }

    /// Checks that a cluster of an older version refuses the sink.
    private func awaitUpgrade() {
        var upgradedCount: Int {
            world.rig.rigWorkers.count {
                $0.worker.sendBuffer.versions.active.hasSinksForAllTenants
            }
        }
        guard world.scenario.lacksSinksForAllTenants, upgradedCount == 0 else { return }
        let isStored = (try? world.operate(put).get()) != nil
        world.expect(!isStored || upgradedCount > 0, "platform: the old version took the sink")
        world.require("the upgrade", within: 3 * World.patience) { upgradedCount > 0 }
        world.reach(.sinkAfterUpgrade)
    }

    func setPaused(_ isPaused: Bool) {
        world.insist(on: "a pause of the sink for all tenants") {
            try SinkAdministration(role: .sink, channel: $0).setPaused(isPaused, name.text)
        }
    }

    func delete() {
        record = nil
        ledger.setFilters([]) {
            world.insist(on: "the deletion of the sink for all tenants") { channel in
                guard try channel.currentConfiguration().connector(.sink, name.text) != nil else {
                    return
                }
                try SinkAdministration(role: .sink, channel: channel).delete(
                    name.text, purges: true)
            }
        }
    }

    /// Deletes a tenant, and creates it again.
    func replace(_ tenant: TenantName) {
        let purge = StoredPurge(tenant: tenant)
        let revision = world.store(purge, at: purge.key, with: [.delete(.tenant(tenant))])
        world.complete(purge, revision: revision)
        world.store(StoredTenant(name: tenant, settings: TenantOverrides()))
    }

    /// Nil if the cluster does not tell.
    func status() -> ConnectorStatus? {
        try? world.operate { channel in
            let stored = channel.configuration.snapshot.connector(.sink, name.text)
            return try SinkAdministration(role: .sink, channel: channel).status(
                of: stored.map { [$0] } ?? []
            ).first
        }.get()
    }

    /// The queues of this sink and its predecessors in any tenant, or nil without a response.
    func queues() -> [String]? {
        let prefix = Array(name.bytes + "/".utf8)
        return world.managedQueues()?.filter { queue in
            queue.clientID.indices.contains { queue.clientID[$0...].starts(with: prefix) }
        }.map { String(decoding: $0.tenant + " ".utf8 + $0.clientID.dropFirst(), as: UTF8.self) }
    }
}
