import EventLoops
import Glibc

/// The subscriptions of the forwarder. Confined to its loop, and bounded by `subscriptionsMax`.
struct ForwarderRoutes {
    static let subscriptionsMax = 2_000_000

    private struct Route {
        /// The filter without a final `#`.
        let text: [UInt8]
        let isPrefix: Bool
        let connection: ConnectionID
    }

    /// Routes by the hash of their text, so that a lookup allocates nothing.
    private var routes: [UInt64: [Route]] = [:]
    private var hashes: [ConnectionID: [UInt64]] = [:]
    private var count = 0

    private static let hashOfNothing: UInt64 = 0xCBF2_9CE4_8422_2325

    /// One step of FNV-1a.
    private static func mix(_ hash: UInt64, _ byte: UInt8) -> UInt64 {
        (hash ^ UInt64(byte)) &* 0x100_0000_01B3
    }

    /// Returns false if the table is full, or if the filter is shared or contains `+`.
    mutating func add(_ filter: [UInt8], for connection: ConnectionID) -> Bool {
        guard count < Self.subscriptionsMax, !filter.contains(UInt8(ascii: "+")),
            !filter.starts(with: "$share/".utf8)
        else { return false }
        let isPrefix = filter.last == UInt8(ascii: "#")
        let text = isPrefix ? Array(filter.dropLast()) : filter
        let hash = text.reduce(Self.hashOfNothing, Self.mix)
        routes[hash, default: []].append(
            Route(text: text, isPrefix: isPrefix, connection: connection))
        hashes[connection, default: []].append(hash)
        count += 1
        return true
    }

    mutating func remove(_ connection: ConnectionID) {
        for hash in hashes.removeValue(forKey: connection) ?? [] {
            routes[hash]?.removeAll { $0.connection == connection }
            if routes[hash]?.isEmpty == true { routes[hash] = nil }
            count -= 1
        }
    }

    /// Calls `body` for each subscription that matches the topic.
    func match(_ topic: UnsafeRawBufferPointer, _ body: (ConnectionID) -> Void) {
        guard let start = topic.baseAddress else { return }
        var hash = Self.hashOfNothing
        func visit(length: Int, isPrefix: Bool) {
            guard let found = routes[hash] else { return }
            for route in found where route.isPrefix == isPrefix && route.text.count == length {
                if memcmp(route.text, start, length) == 0 { body(route.connection) }
            }
        }
        visit(length: 0, isPrefix: true)
        for index in topic.indices {
            hash = Self.mix(hash, topic[index])
            if topic[index] == UInt8(ascii: "/") { visit(length: index + 1, isPrefix: true) }
        }
        visit(length: topic.count, isPrefix: false)
    }
}
