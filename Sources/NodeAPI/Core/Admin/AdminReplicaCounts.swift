import Base

/// The desired number of voters of each store, and how many ranges have reached it.
package struct AdminReplicaCounts: Equatable, Sendable {
    /// The counts of one store.
    package struct Store: Equatable, Sendable {
        package var kind: StoreKind
        /// The desired number of voters of each range.
        package var voters: Int
        package var ranges: Int
        /// The ranges that have exactly `voters` voters.
        package var rangesComplete: Int

        package init(kind: StoreKind, voters: Int, ranges: Int, rangesComplete: Int) {
            self.kind = kind
            self.voters = voters
            self.ranges = ranges
            self.rangesComplete = rangesComplete
        }
    }

    package var stores: [Store]
    /// The nodes that can be voters: those that are alive and not leaving.
    package var availableNodes: Int

    package init(stores: [Store], availableNodes: Int) {
        self.stores = stores
        self.availableNodes = availableNodes
    }
}

extension AdminReplicaCounts {
    func encode(into writer: inout ByteWriter) {
        writer.append(list: stores) { writer, store in
            writer.append(store.kind.rawValue)
            writer.append(amount: store.voters)
            writer.append(amount: store.ranges)
            writer.append(amount: store.rangesComplete)
        }
        writer.append(amount: availableNodes)
    }

    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        stores = try reader.list(bytes) { reader throws(ByteShortage) in
            Store(
                kind: try reader.store(bytes), voters: try reader.amount(bytes),
                ranges: try reader.amount(bytes), rangesComplete: try reader.amount(bytes))
        }
        availableNodes = try reader.amount(bytes)
    }
}
