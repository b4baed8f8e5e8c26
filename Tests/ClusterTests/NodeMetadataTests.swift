import Base
import Cluster
import TestKit
import Testing

@Suite("Node metadata")
struct NodeMetadataTests {
    private static let epoch = LivenessEpoch(1)

    private static func values(_ map: NodeMetadata) -> [String: [UInt8]] {
        Dictionary(
            uniqueKeysWithValues: map.present.compactMap { metadataEntry in
                metadataEntry.value.map { (metadataEntry.name, $0) }
            })
    }

    /// The owner changes its metadata. Gossip delivers some of the changes, in any order, and a
    /// state exchange delivers the rest. Another node passes on the entries that it has.
    @Test(
        "an exchange makes metadata converge, whatever gossip loses or reorders",
        arguments: Seed.series(200))
    func converges(seed: Seed) {
        var random = seed.random()
        var clock = HybridClock()
        var owner = NodeMetadata(epoch: Self.epoch)
        var model: [String: [UInt8]] = [:]
        var others = [NodeMetadata(epoch: LivenessEpoch(0)), NodeMetadata(epoch: LivenessEpoch(0))]
        var travelling: [MetadataEntry] = []
        for step in 0..<200 {
            let name = "fact \(random.below(20))"
            let value = random.chance(percent: 40) ? nil : [UInt8(step)]
            let said = owner.set(name, value) { clock.next(WallTime(milliseconds: 5_000)) }
            model[name] = value
            if let said { travelling.append(said) }
            while !travelling.isEmpty, random.chance(percent: 60) {
                let metadataEntry = travelling.remove(at: random.below(travelling.count))
                if random.chance(percent: 30) { continue }
                _ = others[random.below(2)].hear(metadataEntry, epoch: Self.epoch)
            }
            if random.chance(percent: 5) {
                // One node syncs with the owner or with the other node.
                let to = random.below(2)
                let from = random.chance(percent: 50) ? owner : others[1 - to]
                let page = from.page(since: others[to].complete, epoch: others[to].epoch)
                _ = others[to].merge(page, epoch: from.epoch)
            }
            #expect(owner.metadata.count <= MembershipLimits.metadataEntriesMax)
        }
        #expect(Self.values(owner) == model)
        for index in others.indices {
            let page = owner.page(since: others[index].complete, epoch: others[index].epoch)
            _ = others[index].merge(page, epoch: Self.epoch)
            #expect(Self.values(others[index]) == model)
            #expect(others[index].complete == owner.complete)
            let isNew = others[index].merge(page, epoch: Self.epoch)
            #expect(!isNew)
        }
    }

    @Test("a limited number of deleted entries is kept, and a lagging peer gets all metadata")
    func boundedHistory() {
        var clock = HybridClock()
        var map = NodeMetadata(epoch: Self.epoch)
        func say(_ name: String, _ value: [UInt8]?) -> MetadataEntry? {
            map.set(name, value) { clock.next(.zero) }
        }
        _ = say("stays", [1])
        let early = map.complete
        for number in 0..<20 {
            _ = say("fact \(number)", [1])
            _ = say("fact \(number)", nil)
        }
        #expect(map.metadata.count == 1 + MembershipLimits.tombstonesMax)
        #expect(map.page(since: early, epoch: Self.epoch).isWhole)
        #expect(!map.page(since: map.cut, epoch: Self.epoch).isWhole)
        #expect(map.page(since: map.complete, epoch: Self.epoch).metadata.isEmpty)
    }

    @Test("a metadata entry that exceeds a limit is rejected entirely")
    func limits() {
        var clock = HybridClock()
        var map = NodeMetadata(epoch: Self.epoch)
        func isTaken(_ name: String, _ count: Int) -> Bool {
            map.set(name, [UInt8](repeating: 1, count: count)) { clock.next(.zero) } != nil
        }
        let results = [
            isTaken("", 1), isTaken(String(repeating: "n", count: 33), 1),
            isTaken("large", MembershipLimits.metadataValueBytesMax + 1),
            isTaken("a", 512), isTaken("b", 512), isTaken("c", 512), isTaken("d", 512),
            isTaken("d", 500),
        ]
        #expect(results == [false, false, false, true, true, true, false, true])
    }

    @Test("a new epoch starts with empty metadata, and entries of older epochs are ignored")
    func lives() {
        var map = NodeMetadata(epoch: LivenessEpoch(3))
        let metadataEntry = MetadataEntry(name: "a", value: [1], stamp: HybridStamp(9))
        let results = [
            map.hear(metadataEntry, epoch: LivenessEpoch(3)),
            map.hear(metadataEntry, epoch: LivenessEpoch(2)),
        ]
        #expect(results == [true, false])
        let next = MetadataEntry(name: "b", value: [2], stamp: HybridStamp(1))
        let isHeard = map.hear(next, epoch: LivenessEpoch(4))
        #expect(isHeard && Self.values(map) == ["b": [2]])
    }
}
