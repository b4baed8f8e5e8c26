import Base
import Broker
import KV
import Policy
import Testing

@Suite("The record of a sink for all tenants")
struct SinkForAllTenantsTests {
    private let sink = StoredConnector(
        sinkForAllTenants: "all",
        AllTenantsRoutes(filters: [Array("a/#".utf8)], queueBytes: 9, dropsOldest: true), number: 1,
        partitions: 2, definition: Array("{}".utf8))

    @Test("it is stored only from its cluster version on")
    func version() throws {
        for version in [VersionRange.supported.oldest, VersionRange.supported.newest] {
            let machine = SystemMachine(
                NodeRegistryMachine(loops: []), node: NodeID(1), epoch: LivenessEpoch(1)
            ) { _, _ in }
            var command = ByteWriter()
            SystemMachine.encode([try .put(sink)], into: &command)
            let position = ApplyPosition(
                index: 1, time: .zero, version: version, term: 1, isLeader: true)
            let output = MachineOutput(sendBuffer: SendBuffer())
            command.array.withRawSpan { machine.apply($0, at: position, output: output) }
            let expected = version.hasSinksForAllTenants ? [sink] : []
            #expect(machine.configuration.sinksForAllTenants == expected)
        }
    }

    @Test("the loops hear of each change, and find neither other sinks nor a tombstone")
    func announcement() throws {
        let store = ConfigurationStore()
        let replica = SystemReplica(store)
        let other = StoredConnector(
            .sink, name: "one", tenant: .standard, number: 2, partitions: 1, definition: [])
        var tombstone = sink
        tombstone.isDeleted = true
        for (record, expected) in [(other, []), (sink, [sink]), (tombstone, [])] {
            let epoch = store.tenants.epoch
            replica.apply(try .put(record))
            #expect(store.tenants.epoch > epoch)
            #expect(store.snapshot.sinksForAllTenants == expected)
        }
    }
}
