import Base

/// The file `synced`, which holds `LogDisk.syncedMark`. Setting the mark costs no system call.
///
/// ```
///   `LogMark` | checksum u32, which also covers the cluster and the node
/// ```
/// A missing, torn or foreign file counts as zero. Owned by the log's `FileDisk`.
package final class MarkFile {
    static let name = "synced"

    private let path: String
    private let seed: UInt32
    private var encoded = ByteWriter(capacity: 16)
    private lazy var file = MappedFile(path, contents: encoded.array)

    var mark = LogMark.zero {
        didSet {
            encode()
            file?.bytes.copyMemory(from: encoded.bytes)
        }
    }

    /// Changes nothing on disk.
    init(in directory: String, _ identity: LogIdentity) {
        path = directory + "/" + Self.name
        seed = GroupHead.seed(segment: 0, identity: identity)
        let stored = (try? FileBytes.read(path, limit: 4_096)) ?? []
        var reader = ByteReader(stored.span.bytes)
        mark = (try? LogMark(stored.span.bytes, reader: &reader)) ?? .zero
        encode()
        if encoded.array != stored { mark = .zero }
    }

    private func encode() {
        encoded.removeAll()
        mark.encode(into: &encoded)
        let sum = Checksum.crc32c(encoded.bytes, from: seed)
        encoded.append(bigEndian: sum)
    }
}
