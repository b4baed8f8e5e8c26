import Base

/// The file `synced`, which holds `LogDisk.syncedMark`. Setting the mark costs no system call.
///
/// ```
///   `LogMark` | checksum u32, which also covers the cluster and the node
/// ```
/// A missing file counts as zero: releases before 0.6.0 wrote none, and an operator deletes it to
/// accept a loss. The file is created atomically, so a crash cannot leave it unreadable. Owned by
/// the log's `FileDisk`.
package final class MarkFile {
    static let name = "synced"

    private let path: String
    private let seed: UInt32
    private var encoded = ByteWriter(capacity: 16)
    private var isStored = false
    private lazy var file = map()

    /// Nil if the file is damaged, or belongs to another node.
    var mark: LogMark? {
        didSet {
            encode()
            file?.bytes.copyMemory(from: encoded.bytes)
        }
    }

    /// Changes nothing on disk.
    init(in directory: String, _ identity: LogIdentity) {
        path = directory + "/" + Self.name
        seed = GroupHead.seed(segment: 0, identity: identity)
        guard FileBytes.exists(path) else {
            mark = .zero
            return
        }
        let stored = (try? FileBytes.read(path, limit: 4_096)) ?? []
        var reader = ByteReader(stored.span.bytes)
        mark = try? LogMark(stored.span.bytes, reader: &reader)
        encode()
        isStored = encoded.array == stored
        if !isStored { mark = nil }
    }

    private func map() -> MappedFile? {
        guard isStored || (try? FileBytes.replace(path, with: encoded.array)) != nil else {
            return nil
        }
        return MappedFile(path, contents: encoded.array)
    }

    private func encode() {
        encoded.removeAll()
        (mark ?? .zero).encode(into: &encoded)
        let sum = Checksum.crc32c(encoded.bytes, from: seed)
        encoded.append(bigEndian: sum)
    }
}
