import Base

/// A leader's report to the first worker of other nodes, about a range that not every node
/// replicates (`rangeReport`).
///
/// ```
///   version u8 = 1 | descriptor | has holdings u8 | count u16, then for each:
///   tenant: length u16, name | persistent sessions, stored bytes, subscriptions,
///   shared subscriptions, retained topics, retained bytes: u64 each
///    unless all are 0, for each: delayed, other bytes u64
///    unless all are 0, for each: stream bytes u64
/// ```
package struct RangeReport: Equatable {
    package static let formatVersion: UInt8 = 1
    /// The cap on a reported amount. It exceeds what any range holds, and keeps sums over all
    /// ranges from overflowing.
    private static let amountMax: UInt64 = 1 << 46

    package var descriptor: RangeDescriptor
    /// The tenants' usage in the range, or nil if this report omits it.
    package var holdings: [UsageLedger.Holding]?

    package init(_ descriptor: RangeDescriptor, holdings: [UsageLedger.Holding]? = nil) {
        self.descriptor = descriptor
        self.holdings = holdings
    }

    package func encode(into writer: inout ByteWriter) {
        writer.append(Self.formatVersion)
        descriptor.encode(into: &writer)
        writer.append(holdings == nil ? 0 : 1)
        guard let holdings = holdings?.prefix(RangeLimits.holdingsPerReport) else { return }
        writer.append(bigEndian: UInt16(holdings.count))
        for holding in holdings {
            writer.append(lengthPrefixed16: holding.tenant)
            let amounts = holding.amounts
            for amount in [
                amounts.storedSessions, amounts.storedBytes, amounts.subscriptions,
                amounts.sharedSubscriptions, amounts.retainedTopics, amounts.retainedBytes,
            ] {
                writer.append(bigEndian: UInt64(clamping: amount))
            }
        }
        let further = holdings.flatMap { [$0.amounts.delayedBytes, $0.amounts.otherDiskBytes] }
        guard further.contains(where: { $0 != 0 }) else { return }
        for amount in further { writer.append(bigEndian: UInt64(clamping: amount)) }
        let streams = holdings.map(\.amounts.streamBytes)
        guard streams.contains(where: { $0 != 0 }) else { return }
        for amount in streams { writer.append(bigEndian: UInt64(clamping: amount)) }
    }

    package init(_ bytes: RawSpan) throws(ByteShortage) {
        var reader = ByteReader(bytes)
        guard try reader.readUInt8(bytes) == Self.formatVersion else { throw ByteShortage() }
        descriptor = try RangeDescriptor(bytes, reader: &reader)
        guard try reader.readUInt8(bytes) != 0 else { return }
        var holdings: [UsageLedger.Holding] = []
        for _ in 0..<(try reader.readUInt16(bytes)) {
            var holding = UsageLedger.Holding(
                tenant: bytes.array(try reader.takeLengthPrefixed16(bytes)))
            holding.amounts.storedSessions = try Self.readAmount(bytes, &reader)
            holding.amounts.storedBytes = try Self.readAmount(bytes, &reader)
            holding.amounts.subscriptions = try Self.readAmount(bytes, &reader)
            holding.amounts.sharedSubscriptions = try Self.readAmount(bytes, &reader)
            holding.amounts.retainedTopics = try Self.readAmount(bytes, &reader)
            holding.amounts.retainedBytes = try Self.readAmount(bytes, &reader)
            holdings.append(holding)
        }
        for index in reader.isAtEnd ? 0..<0 : holdings.indices {
            holdings[index].amounts.delayedBytes = try Self.readAmount(bytes, &reader)
            holdings[index].amounts.otherDiskBytes = try Self.readAmount(bytes, &reader)
        }
        for index in reader.isAtEnd ? 0..<0 : holdings.indices {
            holdings[index].amounts.streamBytes = try Self.readAmount(bytes, &reader)
        }
        self.holdings = holdings
    }

    private static func readAmount(
        _ bytes: RawSpan, _ reader: inout ByteReader
    ) throws(ByteShortage) -> Int {
        Int(min(try reader.readUInt64(bytes), amountMax))
    }
}
