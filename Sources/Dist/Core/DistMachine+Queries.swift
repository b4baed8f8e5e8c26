import Base
import RangeAPI

/// Serves queries and selects split points.
extension DistMachine {
    package func query(_ query: RawSpan, ticket: QueryTicket, output: MachineOutput) {
        output.respond(ticket) { writer in
            writer.append(DistQuery.formatVersion)
            var reader = ByteReader(query)
            do throws(ByteShortage) {
                let version = try reader.readUInt8(query)
                let op = try reader.readUInt8(query)
                writer.append(version == DistQuery.formatVersion ? op : 0)
                options.stamp.encode(into: &writer)
                guard version == DistQuery.formatVersion else { return }
                if op == DistQuery.match { try respondToMatch(query, &reader, &writer) }
            } catch {
                recordUnreadable()
            }
        }
    }

    private func respondToMatch(
        _ query: RawSpan, _ reader: inout ByteReader, _ writer: inout ByteWriter
    ) throws(ByteShortage) {
        recordQuery()
        let asked = Int(try reader.readUInt32(query))
        writer.append(bigEndian: patchNumber)
        let mark = writer.count
        writer.append(bigEndian: UInt32(0))
        let start = writer.count
        var visits = DistLimits.responseVisits
        var answered = 0
        while answered < asked {
            let asks = try reader.readUInt8(query)
            let isWhole = asks & DistQuery.whole != 0
            guard let areas = MatchAreas(rawValue: asks & ~DistQuery.whole) else {
                throw ByteShortage()
            }
            let tenant = try reader.takeLengthPrefixed16(query)
            let topic = try reader.takeLengthPrefixed16(query)
            let cursor = try reader.takeLengthPrefixed16(query)
            let bytesLeft = DistLimits.responseBytes - (writer.count - start)
            // Once the response is full, each remaining topic gets "more" with its cursor
            // unchanged.
            let page = MatchPage(
                bytesEnd: writer.count
                    + (isWhole ? DistLimits.wholeBytes : min(bytesLeft, options.pageBytes)),
                visitsLeft: isWhole ? DistLimits.wholeVisits : min(visits, options.pageVisits))
            visits -= respondToTopic(
                query, TopicQuery(areas, tenant, topic, cursor), page,
                isFull: bytesLeft <= 0 || visits <= 0, &writer)
            answered += 1
            writer.patch(bigEndian: UInt32(answered), at: mark)
        }
    }

    /// Writes one topic's part of the response and returns the number of trie nodes visited.
    private func respondToTopic(
        _ query: RawSpan, _ asked: TopicQuery, _ page: MatchPage, isFull: Bool,
        _ writer: inout ByteWriter
    ) -> Int {
        let cursor = asked.cursor
        let flags = writer.count
        writer.append(UInt8(0))
        writer.append(bigEndian: UInt32(0))
        if isFull {
            writer.patch(bigEndian: DistQuery.more, at: flags)
            writer.append(lengthPrefixed16: query.extracting(cursor.range))
            return 0
        }
        var used = page
        // The receivers start after the flags and the length.
        used.bytesEnd += 5
        let next: MatchCursor? = query.withUnsafeBytes { base in
            let bytes = UnsafeRawBufferPointer(rebasing: base[cursor.range])
            let from = cursor.isEmpty ? nil : MatchCursor(bytes)
            if !cursor.isEmpty, from?.layoutNumber != table.layoutNumber {
                writer.patch(bigEndian: DistQuery.beginAgain, at: flags)
                return nil
            }
            return table.match(
                UnsafeRawBufferPointer(rebasing: base[asked.tenant.range]),
                UnsafeRawBufferPointer(rebasing: base[asked.topic.range]), areas: asked.areas,
                from: from, page: &used, into: &writer)
        }
        writer.patch(bigEndian: UInt32(writer.count - flags - 5), at: flags + 1)
        if let next {
            writer.patch(bigEndian: DistQuery.more, at: flags)
            recordPage(isBudgetExhausted: used.visitsLeft <= 0)
            var encoded = ByteWriter(capacity: 64)
            next.encode(into: &encoded)
            writer.append(string16: encoded.bytes)
        } else {
            writer.append(bigEndian: UInt16(0))
        }
        return page.visitsLeft - used.visitsLeft
    }

    // MARK: Splitting

    package func splitKey(near key: [UInt8]) -> [UInt8]? { DistKeys.normalised(key) }

    package var size: RangeSize { RangeSize(bytes: UInt64(liveBytes), keys: UInt64(routeCount)) }

    package var middleKey: [UInt8]? {
        let step = max(1, filterCount / DistLimits.middleSamples)
        var samples: [[UInt8]] = []
        var writer = ByteWriter(capacity: 128)
        // The tables are hashed, so evenly spaced positions are a fair sample.
        for phase in SweepPhase.allCases {
            for position in stride(from: 0, to: table.slotCount(phase), by: step) {
                table.forEachFilter(phase: phase, position: position) { tenant, filter in
                    writer.removeAll()
                    DistKeys.append(tenant: tenant, filter: filter, into: &writer)
                    samples.append(writer.array)
                }
            }
        }
        guard samples.count > 1 else { return nil }
        samples.sort { KeyOrder.compare($0, $1) < 0 }
        return samples[samples.count / 2]
    }
}

/// One topic of a query, as byte ranges in the query.
private struct TopicQuery {
    var areas: MatchAreas
    var tenant: ByteRange
    var topic: ByteRange
    var cursor: ByteRange

    init(_ areas: MatchAreas, _ tenant: ByteRange, _ topic: ByteRange, _ cursor: ByteRange) {
        self.areas = areas
        self.tenant = tenant
        self.topic = topic
        self.cursor = cursor
    }
}
