import Base

/// The terms of a range's applied entries, including entries that have been compacted from every
/// log.
///
/// Part of a range's replicated state. Two logs with the same term at an index are equal up to that
/// index. A replica that is about to be replaced or removed uses this to find which of its own
/// entries are committed, and applies them first. One of them may split the range, and the other
/// half then relies on a replica on this node. Only the last `countMax` term changes are kept.
package struct TermHistory: Equatable, Sendable {
    static let countMax = 64

    /// The first index of each term. Both index and term increase.
    private var begins: [LogPosition] = []

    package init() {}

    package init(from first: LogPosition) { begins = [first] }

    package mutating func note(_ entry: LogPosition) {
        if begins.last?.term == entry.term { return }
        begins.append(entry)
        if begins.count > Self.countMax { begins.removeFirst() }
    }

    func term(at index: UInt64) -> UInt64? { begins.last { $0.index <= index }?.term }

    /// count u16, then index u64 and term u64 each.
    package func encode(into writer: inout ByteWriter) {
        writer.append(bigEndian: UInt16(begins.count))
        for begin in begins { begin.encode(into: &writer) }
    }

    package init(_ bytes: RawSpan, reader: inout ByteReader) throws(ByteShortage) {
        let count = Int(try reader.readUInt16(bytes))
        guard count <= Self.countMax else { throw ByteShortage() }
        for _ in 0..<count { begins.append(try LogPosition(bytes, reader: &reader)) }
    }
}
