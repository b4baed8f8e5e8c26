import Base
import Dist
import KV
import Testing

@Suite("Formats of the dist store")
struct DistFormatTests {
    static let address = WorkerAddress(node: NodeID(2), worker: WorkerIndex(3))
    static let transient = RouteReceiver.transient(
        address: address, epoch: LivenessEpoch(4), token: 5)
    static let stored = RouteReceiver.stored(
        clientID: Array("c".utf8), incarnation: 6, options: 1, subscriptionID: 7)
    static let group = RouteGroup(kind: .unordered, name: Array("g".utf8))

    static func long(_ value: UInt8) -> [UInt8] { [0, 0, 0, 0, 0, 0, 0, value] }

    static func text(_ text: String) -> [UInt8] { Array(text.utf8) }

    static func join(_ parts: [UInt8]...) -> [UInt8] { Array(parts.joined()) }

    static func bucket(_ filter: String) -> [UInt8] {
        let bucket = KeySchema.bucket(tenant: Array("t".utf8), id: Array(filter.utf8))
        return [UInt8(bucket >> 8), UInt8(bucket & 0xFF)]
    }

    @Test(
        "keys and values have the documented encoding",
        arguments: [
            (
                Route(tenant: Array("t".utf8), filter: Array("a/b".utf8), receiver: transient),
                join([1], bucket("a/b"), text("t\0a/b\0"), [1], long(2), long(4), [0, 3]),
                join([1], long(5))
            ),
            (
                Route(tenant: Array("t".utf8), filter: Array("a/+".utf8), receiver: stored),
                join([2], text("t\0a/+\0"), [2], text("c\0")),
                join([1], long(6), [1, 0, 0, 0, 7])
            ),
            (
                Route(
                    tenant: Array("t".utf8), filter: Array("#".utf8), group: group,
                    receiver: transient),
                join(
                    [2], text("t\0#\0"), [3], text("g\0"), [1], long(2), long(4), [0, 3], long(5)),
                [1]
            ),
            (
                Route(
                    tenant: Array("t".utf8), filter: Array("#".utf8), group: group,
                    receiver: stored),
                join([2], text("t\0#\0"), [3], text("g\0"), [2], text("c\0")),
                join([1], long(6), [1, 0, 0, 0, 7])
            ),
        ] as [(Route, [UInt8], [UInt8])])
    func pairs(route: Route, key: [UInt8], value: [UInt8]) {
        let bench = MachineBench(seed: 1)
        bench.apply { $0.add(route) }
        #expect(bench.pairs == [key: value])
        key.withRawSpan { key in
            value.withRawSpan { #expect(DistKeys.decode(key: key, value: $0) == route) }
        }
        let prefix = DistKeys.routingKey(tenant: route.tenant, filter: route.filter)
        #expect(key.starts(with: prefix))
        #expect(DistKeys.normalised(key) == KeyBounds.successor(ofPrefix: prefix))
        #expect(DistKeys.normalised(prefix) == prefix)
    }

    @Test("a command, its result and its patch have the documented encoding")
    func command() {
        let bench = MachineBench(seed: 1)
        let route = Route(
            tenant: Array("t".utf8), filter: Array("a".utf8), receiver: Self.transient)
        var command = RouteCommandEncoder()
        command.add(route)
        let item = Self.join(
            [1, 0, 1, 0x74, 0, 1, 0x61, 0, 1], Self.long(2), [0, 3], Self.long(4), Self.long(5))
        #expect([UInt8](command.writer.bytes) == [1, 0, 0, 0, 1] + item)
        #expect(bench.apply { $0.add(route) } == [.added])
        let one = Self.long(1)
        #expect(bench.patches == [Self.join([1], one, one, [1], one, [0, 0, 0, 1], item)])
    }

    @Test("changes join a command anywhere in a buffer, and a split divides it by their keys")
    func joinedAndDivided() throws {
        let routes = ["a/#", "b", "c/+", "d"].map {
            Route(tenant: Array("t".utf8), filter: Array($0.utf8), receiver: Self.transient)
        }
        func command(_ positions: [Int]) -> [UInt8] {
            var writer = ByteWriter()
            writer.append(0xFF)
            let changes = positions.map { RouteChange(routes[$0], isAddition: $0 != 3) }
            changes[0].encodeCommand(into: &writer)
            for (total, change) in zip(2..., changes.dropFirst()) {
                change.append(to: &writer, commandAt: 1, total: total)
            }
            return Array(writer.array.dropFirst())
        }
        var encoder = RouteCommandEncoder()
        for route in routes.dropLast() { encoder.add(route) }
        encoder.remove(routes[3])
        let whole = command([0, 1, 2, 3])
        #expect(whole == encoder.writer.array)
        let parts = [
            KeyBounds(start: [], end: [1]), KeyBounds(start: [1], end: [2]),
            KeyBounds(start: [2], end: nil),
        ]
        let shares = try #require(whole.withRawSpan { RouteShare.shares(of: $0, in: parts) })
        #expect(shares.map(\.part) == [1, 2])
        #expect(shares.map(\.positions) == [[1, 3], [0, 2]])
        #expect(shares.map(\.command) == [command([1, 3]), command([0, 2])])
        #expect(shares.allSatisfy { parts[$0.part].contains($0.key) })
    }

    @Test("a fence is stored under the range's first key and reloaded")
    func fence() {
        let bench = MachineBench(seed: 1, startKey: [2])
        bench.apply { $0.fence(NodeID(2), through: LivenessEpoch(4)) }
        #expect(bench.pairs == [[2, 0, 0, 0xFE] + Self.long(2): [0xFE] + Self.long(4)])
        let again = bench.reloaded(seed: 2)
        let route = Route(
            tenant: Array("t".utf8), filter: Array("+".utf8), receiver: Self.transient)
        #expect(again.apply { $0.add(route) } == [.epochVoid])
    }

    @Test("a tenant's wildcard bounds contain its own wildcard filters and no others")
    func bounds() {
        let bounds = DistKeys.wildcardBounds(tenant: Array("t".utf8))
        for filter in ["#", "+", "a/#", "z/+/z"] {
            let filter = Array(filter.utf8)
            #expect(bounds.contains(DistKeys.routingKey(tenant: Array("t".utf8), filter: filter)))
            for other in ["s", "t1", "u", ""] {
                let key = DistKeys.routingKey(tenant: Array(other.utf8), filter: filter)
                #expect(!bounds.contains(key))
            }
        }
        let exact = DistKeys.exactKey(tenant: Array("t".utf8), topic: Array("a".utf8))
        #expect(!bounds.contains(exact))
        #expect(exact == DistKeys.routingKey(tenant: Array("t".utf8), filter: Array("a".utf8)))
    }
}
