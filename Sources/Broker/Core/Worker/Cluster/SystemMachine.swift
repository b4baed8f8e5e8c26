import Base
import KV
import Policy

/// The state machine of the `system` range: the node registry and the replicated configuration.
///
/// ```
///   command:  128 | batch (see StoredChange)            anything else: NodeRegistryCommand
///   key:      128 | 0                value: StoredRevisions
///             128 | 0 | 6                   1, after an upgrade from 0.6.0
///             128 | StoredKey               revision u64 | the record's value
/// ```
/// Every node has a replica, which passes each new state to `publish`. Owned by the replica's home
/// worker. Bounded by `StoredLimits`.
package final class SystemMachine: RangeMachine {
    /// Receives the configuration, and whether it is current. Must not block.
    package typealias Publish = (StoredConfiguration, _ isCurrent: Bool) -> Void

    private let registry: NodeRegistryMachine
    private let node: NodeID
    private let epoch: LivenessEpoch
    private let publish: Publish
    package private(set) var configuration = StoredConfiguration()
    /// Whether this replica has applied every entry that was committed before this process started.
    /// That is so once it has applied the start of the process's epoch, or has become leader.
    private var isCurrent = false

    package init(
        _ registry: NodeRegistryMachine, node: NodeID, epoch: LivenessEpoch,
        publish: @escaping Publish
    ) {
        self.registry = registry
        self.node = node
        self.epoch = epoch
        self.publish = publish
    }

    /// Encodes the command that applies a batch. Its result is a `StoredOutcome`.
    package static func encode(_ batch: [StoredChange], into writer: inout ByteWriter) {
        writer.append(ConfigurationRows.tag)
        StoredChange.encode(batch, into: &writer)
    }

    // MARK: Configuration

    package func apply(_ command: RawSpan, at position: ApplyPosition, output: MachineOutput) {
        var reader = ByteReader(command)
        guard (try? reader.readUInt8(command)) == ConfigurationRows.tag else {
            return applyToRegistry(command, at: position, output: output)
        }
        // The empty result of a malformed batch is no valid outcome.
        guard let batch = try? StoredChange.decode(command, &reader),
            position.version.hasConnectors || !batch.contains(where: { $0.key.kind == .connector }),
            position.version.hasStreams || !batch.contains(where: { $0.key.kind == .stream }),
            position.version.remembersDeletedTenants
                || !batch.contains(where: { $0.key.kind == .deletedTenant }),
            position.version.storesLoginRequirement
                || !batch.contains(where: { $0.key.kind == .loginRequirement }),
            position.version.hasSinksForAllTenants
                || !batch.contains(where: \.storesSinkForAllTenants)
        else { return }
        let outcome = change {
            $0.apply(batch, in: position.version) { Self.write($0, $1, output) }
        }
        outcome.encode(into: &output.result)
    }

    package var nextDue: WallTime { configuration.nextExpiry }

    package func applyDue(at position: ApplyPosition, output: MachineOutput) {
        change { $0.removeExpiredBans(at: position.time) { Self.write($0, $1, output) } }
    }

    private func change<R>(_ body: (inout StoredConfiguration) -> R) -> R {
        let before = configuration.revisions
        let result = body(&configuration)
        // Publishing makes the next change copy a list of pages, which would slow the replay of a
        // long log. Before the node is current, only the HTTP API reads, to see whether keys exist.
        let hasNewKeys = configuration.revisions[.apiKey] != before[.apiKey]
        if configuration.revision != before.last, isCurrent || hasNewKeys {
            publish(configuration, isCurrent)
        }
        return result
    }

    private static func write(_ key: [UInt8], _ value: [UInt8]?, _ output: MachineOutput) {
        if let value {
            output.writes.put(key: [ConfigurationRows.tag] + key, value: value)
        } else {
            output.writes.delete(key: [ConfigurationRows.tag] + key)
        }
    }

    package func load(key: RawSpan, value: RawSpan) {
        var reader = ByteReader(key)
        guard (try? reader.readUInt8(key)) == ConfigurationRows.tag else {
            return registry.load(key: key, value: value)
        }
        if key.array == ConfigurationRows.upgradeFromRelease6.key {
            configuration.comesFromRelease6 = true
        }
        configuration.load(key: key.extracting(1..<key.byteCount).array, value: value.array)
    }

    package func comparedState(at time: WallTime) -> ComparedState {
        ComparedState(summary: registry.comparedState(at: time).summary) { key, value in
            var reader = ByteReader(key)
            return (try? reader.readUInt8(key)) == ConfigurationRows.tag ? value.byteCount : nil
        }
    }

    /// The host calls this when the machine is completely loaded, from disk or from a snapshot.
    package func rangeChanged(_ descriptor: RangeDescriptor) {
        if registry.nodeRegistry.isAlive(node, epoch) { isCurrent = true }
        if registry.nodeRegistry.activeVersion?.isOfRelease6 == true {
            configuration.comesFromRelease6 = true
        }
        publish(configuration, isCurrent)
    }

    private func becomeCurrent() {
        guard !isCurrent else { return }
        isCurrent = true
        publish(configuration, true)
    }

    // MARK: Node registry

    /// Only 0.7.0 raises the version from `budgets` to `definitions`, and its programs then rely on
    /// its behaviour.
    private func applyToRegistry(
        _ command: RawSpan, at position: ApplyPosition, output: MachineOutput
    ) {
        let before = registry.nodeRegistry.activeVersion
        registry.apply(command, at: position, output: output)
        guard let after = registry.nodeRegistry.activeVersion, after != before else { return }
        if before?.isOfRelease6 == true, after.convertsRelease6Settings {
            let row = ConfigurationRows.upgradeFromRelease6
            output.writes.put(key: row.key, value: row.value)
        } else if before?.isOfRelease6 == true || after.isOfRelease6 {
            configuration.comesFromRelease6 = after.isOfRelease6
            publish(configuration, isCurrent)
        }
    }

    package func begin(
        _ node: NodeID, _ epoch: LivenessEpoch, at position: ApplyPosition, output: MachineOutput
    ) {
        registry.begin(node, epoch, at: position, output: output)
        if registry.nodeRegistry.isAlive(self.node, self.epoch) { becomeCurrent() }
    }

    package func leadershipChanged(_ position: ApplyPosition?, output: MachineOutput) {
        registry.leadershipChanged(position, output: output)
        if position != nil { becomeCurrent() }
    }

    package func fence(
        _ node: NodeID, through epoch: LivenessEpoch, at position: ApplyPosition,
        output: MachineOutput
    ) {
        registry.fence(node, through: epoch, at: position, output: output)
    }

    package func membersChanged(_ nodes: [NodeID]) { registry.membersChanged(nodes) }

    package func notifyLoops(_ output: MachineOutput) { registry.notifyLoops(output) }

    package func hasFenced(_ node: NodeID, _ epoch: LivenessEpoch) -> Bool {
        registry.hasFenced(node, epoch)
    }

    package func query(_ query: RawSpan, ticket: QueryTicket, output: MachineOutput) {
        registry.query(query, ticket: ticket, output: output)
    }

    // MARK: No messages, reads or splits

    package func receive(
        _ kind: MessageKind, _ body: RawSpan, from address: WorkerAddress, output: MachineOutput
    ) {}
    package func completeRead(_ token: UInt64, values: [[UInt8]?], output: MachineOutput) {}
    package func splitKey(near key: [UInt8]) -> [UInt8]? { nil }
    package var middleKey: [UInt8]? { nil }
    package func splitOff(at key: [UInt8], output: MachineOutput) -> any RangeMachine {
        registry.splitOff(at: key, output: output)
    }
}
