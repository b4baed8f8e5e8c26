import Base

/// The part of the `system` range's state machine that holds cluster membership and node liveness.
///
/// It is changed by commands (`NodeRegistryCommand`) and by the entries that the range's leader
/// proposes when it hears from a node or stops hearing from it (`begin`, `fence`): see
/// `RangeHost+Liveness`. Every replica sends the node registry to the loops of its node.
///
/// ```
///  key:    1 | node u64            value:  version u8 = 2 | `NodeRegistry.Node`
///          2                               version u8 = 2 | voters of each range u8 | copies u8
///          3                               version u8 = 2 | settings (see ClusterSettings)
/// ```
package final class NodeRegistryMachine: RangeMachine {
    private static let nodes: UInt8 = 1
    private static let bootstrap: UInt8 = 2
    private static let settings: UInt8 = 3
    private static let formatVersion: UInt8 = 2

    package private(set) var nodeRegistry = NodeRegistry()
    /// Every loop of this node.
    private let loops: [WorkerAddress]
    /// Whether the loops have not been sent the current registry yet.
    private var needsBroadcast = true
    /// The nodes in the range's Raft group, as of the entry that is being applied.
    private var replicas: [NodeID] = []

    package init(loops: [WorkerAddress]) { self.loops = loops }

    package func membersChanged(_ nodes: [NodeID]) { replicas = nodes }

    package func begin(
        _ node: NodeID, _ epoch: LivenessEpoch, at position: ApplyPosition, output: MachineOutput
    ) {
        change(output) { $0.begin(node, epoch, at: position) }
    }

    package func fence(
        _ node: NodeID, through epoch: LivenessEpoch, at position: ApplyPosition,
        output: MachineOutput
    ) {
        change(output) { $0.end(node, through: epoch, at: position) }
    }

    package func apply(_ command: RawSpan, at position: ApplyPosition, output: MachineOutput) {
        var response = NodeRegistryResponse.malformed
        if let command = try? NodeRegistryCommand(command) {
            change(output) { nodeRegistry in
                response = nodeRegistry.apply(
                    command, at: position.index, time: position.time, replicas: replicas)
                return response == .done
            }
        }
        output.result.append(response.rawValue)
    }

    /// Applies a change, stores it and notifies the loops.
    private func change(_ output: MachineOutput, _ body: (inout NodeRegistry) -> Bool) {
        let old = nodeRegistry
        if body(&nodeRegistry), nodeRegistry != old {
            needsBroadcast = true
            store(since: old, output)
        }
        notifyLoops(output)
    }

    private func store(since old: NodeRegistry, _ output: MachineOutput) {
        for (node, known) in nodeRegistry.nodes.sorted(by: { $0.key < $1.key })
        where old[node] != known {
            var value = ByteWriter(capacity: 64)
            value.append(Self.formatVersion)
            known.encode(into: &value)
            output.writes.put(key: Self.key(node), value: value.array)
        }
        for node in old.nodes.keys.sorted() where nodeRegistry[node] == nil {
            output.writes.delete(key: Self.key(node))
        }
        if nodeRegistry.votersMax != old.votersMax {
            output.writes.put(
                key: [Self.bootstrap],
                value: [
                    Self.formatVersion, UInt8(nodeRegistry.votersMax),
                    UInt8(nodeRegistry.copiesMax),
                ])
        }
        if nodeRegistry.settings != old.settings {
            var value = ByteWriter(capacity: 32)
            value.append(Self.formatVersion)
            nodeRegistry.settings.encode(into: &value)
            output.writes.put(key: [Self.settings], value: value.array)
        }
    }

    private static func key(_ node: NodeID) -> [UInt8] {
        var key = ByteWriter(capacity: 9)
        key.append(nodes)
        key.append(bigEndian: node.rawValue)
        return key.array
    }

    /// Sends the node registry to every loop of this node, unless they already have it.
    package func notifyLoops(_ output: MachineOutput) {
        guard needsBroadcast else { return }
        needsBroadcast = false
        for loop in loops {
            output.sendBuffer.send(.nodeRegistry, to: loop) { nodeRegistry.encode(into: &$0) }
        }
    }

    package func load(key: RawSpan, value: RawSpan) {
        var reader = ByteReader(key)
        var fields = ByteReader(value)
        guard let area = try? reader.readUInt8(key),
            (try? fields.readUInt8(value)) == Self.formatVersion
        else { return }
        if area == Self.nodes, let node = try? reader.readUInt64(key),
            let known = try? NodeRegistry.Node(value, reader: &fields)
        {
            nodeRegistry.restore(NodeID(node), known)
        } else if area == Self.bootstrap, let votersMax = try? fields.readUInt8(value) {
            nodeRegistry.restore(votersMax: Int(votersMax), copiesMax: fields.readCopies(value))
        } else if area == Self.settings, let stored = try? ClusterSettings(value, reader: &fields) {
            nodeRegistry.restore(stored)
        }
    }

    /// Compares the registry instead of its rows, whose layout depends on the release that wrote
    /// them.
    package func comparedState(at time: WallTime) -> ComparedState {
        var writer = ByteWriter(capacity: 256)
        for (node, known) in nodeRegistry.nodes.sorted(by: { $0.key < $1.key }) {
            writer.append(bigEndian: node.rawValue)
            known.encode(into: &writer)
        }
        nodeRegistry.settings.encode(into: &writer)
        return ComparedState(summary: writer.array) { _, _ in nil }
    }

    package func leadershipChanged(_ position: ApplyPosition?, output: MachineOutput) {
        notifyLoops(output)
    }

    package func query(_ query: RawSpan, ticket: QueryTicket, output: MachineOutput) {
        output.respond(ticket) { nodeRegistry.encode(into: &$0) }
    }

    // MARK: No timed work and no splits

    package func applyDue(at position: ApplyPosition, output: MachineOutput) {}
    package var nextDue: WallTime { .distantFuture }
    package func receive(
        _ kind: MessageKind, _ body: RawSpan, from address: WorkerAddress, output: MachineOutput
    ) {}
    package func completeRead(_ token: UInt64, values: [[UInt8]?], output: MachineOutput) {}
    package func splitKey(near key: [UInt8]) -> [UInt8]? { nil }
    package var middleKey: [UInt8]? { nil }
    package func splitOff(at key: [UInt8], output: MachineOutput) -> any RangeMachine {
        invariantFailed("the system range must never be split")
    }

    package func hasFenced(_ node: NodeID, _ epoch: LivenessEpoch) -> Bool {
        nodeRegistry[node].map { $0.ended >= epoch } ?? false
    }
}
