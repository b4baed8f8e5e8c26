/// One fact that a node keeps about itself for the API, such as a log line or a sample of its
/// metrics. Its topic defines the fields. A later release may append fields.
package struct JournalEntry: Equatable, Sendable {
    /// What a journal holds. The raw values travel between nodes.
    package enum Topic: UInt8, Sendable {
        case start = 1
        case samples, alerts, configuration, certificates
        /// Warnings and errors have a journal of their own, so that other lines do not displace
        /// them.
        case logLines, logWarnings
        case safeguards, sinkSamples, tenantSamples
    }

    /// Milliseconds since 1970.
    package let time: UInt64
    package let texts: [String]
    package let numbers: [UInt64]

    package init(time: UInt64, texts: [String] = [], numbers: [UInt64] = []) {
        self.time = time
        self.texts = texts
        self.numbers = numbers
    }

    /// Empty if the entry has no such field.
    package subscript(text index: Int) -> String { index < texts.count ? texts[index] : "" }

    package subscript(number index: Int) -> UInt64 { index < numbers.count ? numbers[index] : 0 }

    /// An estimate of the memory that the entry uses.
    var byteCount: Int { texts.reduce(96 + 8 * numbers.count) { $0 + 16 + $1.utf8.count } }
}
