import Base

/// A replay of retained messages that a persistent session's next connection continues. From
/// `ClusterVersion.definitions` on.
package struct UnfinishedReplay: Equatable, Sendable {
    /// The encoded size of a session's replays. This much fits into the result of an attach.
    package static var bytesMax: Int { 15 << 10 }

    /// As the client has subscribed to it.
    package let filter: [UInt8]
    /// Only the broker reads these bytes.
    package let progress: [UInt8]

    package init(filter: [UInt8], progress: [UInt8]) {
        self.filter = filter
        self.progress = progress
    }

    package var byteCount: Int { filter.count + progress.count + 2 * MemoryLayout<UInt16>.size }
}

extension [UnfinishedReplay] {
    init(_ fields: inout FieldReader) {
        self = fields.list16 { UnfinishedReplay(filter: $0.bytes16(), progress: $0.bytes16()) }
        if reduce(0, { $0 + $1.byteCount }) > UnfinishedReplay.bytesMax { fields.fail() }
    }

    func encode(into writer: inout ByteWriter) {
        writer.append(list16: self) {
            $0.append(lengthPrefixed16: $1.filter)
            $0.append(lengthPrefixed16: $1.progress)
        }
    }
}
