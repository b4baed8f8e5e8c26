import Base

/// A query that asks one range which of many topics may have a retained message.
///
/// ```
///   query:     version u8 (1), 3 u8, tenant s16, then to the end: topic s16
///   response:  version u8 (1), 3 u8, end key s32 (empty: none), then for each topic u8 (0: none)
/// ```
/// The range knows nothing about topics beyond its end, so the response names that.
package enum RetainProbe {
    static let op: UInt8 = 3

    /// Starts a query. Each topic follows with a 16-bit length.
    package static func begin(tenant: [UInt8], into writer: inout ByteWriter) {
        writer.append(RetainQuery.formatVersion)
        writer.append(op)
        writer.append(lengthPrefixed16: tenant)
    }

    /// Returns those of `topics` that may have a message. They stand for the topics of the query,
    /// which were chosen for a range that ends at `rangeEnd`. If the range has been split since, or
    /// the response is malformed, all of them may.
    package static func candidates(
        among topics: [Int], rangeEnd: [UInt8]?, in response: RawSpan
    ) -> [Int] {
        var reader = ByteReader(response)
        guard (try? reader.readUInt8(response)) == RetainQuery.formatVersion,
            (try? reader.readUInt8(response)) == op,
            let end = try? reader.takeLengthPrefixed32(response),
            response.array(end) == rangeEnd ?? [], reader.remaining == topics.count
        else { return topics }
        let answers = response.borrowedBytes[reader.offset...]
        return zip(topics, answers).compactMap { $1 == 0 ? nil : $0 }
    }
}
