import Base
import RangeAPI

/// Moves the topics at and after a key from one index to another, in slices.
///
/// It visits the tenants and their topics backwards, because a removal shifts only later positions.
/// Owned by the `RetainMachine` of the lower half. Invariant: nothing else adds or removes a topic
/// of the source until `advance` returns true.
struct TopicMove {
    private let key: [UInt8]
    /// The tenant and block being visited, and the number of its entries that are left.
    private var tenant: Int
    private var block = 0
    private var entriesLeft = 0

    init(from key: [UInt8], of source: borrowing TopicIndex) {
        self.key = key
        tenant = source.tenants.count
    }

    /// Examines about `steps` topics. Returns whether all topics have moved.
    mutating func advance(
        steps: Int, from source: inout TopicIndex, to target: inout TopicIndex
    ) -> Bool {
        var writer = ByteWriter(capacity: 128)
        for _ in 0..<steps {
            guard let entry = nextEntry(of: source) else { return true }
            let name = source.tenantName(entry)
            writer.removeAll()
            name.withUnsafeBytes {
                RetainKeys.append(tenant: $0, topic: source.topic(entry), into: &writer)
            }
            guard key.withUnsafeBytes({ KeyOrder.compare($0, writer.bytes) <= 0 }) else { continue }
            target.set(
                name, source.topic(entry), version: source.version(entry),
                expiry: source.expiry(entry), recordBytes: source.recordBytes(entry),
                stamp: source.stamp(entry), writer: source.writer(entry))
            source.remove(entry)
        }
        return false
    }

    private mutating func nextEntry(of source: borrowing TopicIndex) -> UInt32? {
        while entriesLeft == 0 {
            if block > 0 {
                block -= 1
                entriesLeft = source.block(tenant, block)?.count ?? 0
            } else if tenant > 0 {
                tenant -= 1
                block = source.tenants[tenant]?.blocks.count ?? 0
            } else {
                return nil
            }
        }
        entriesLeft -= 1
        return source.entry(tenant, TopicIndex.Position(block: block, offset: entriesLeft))
    }
}
