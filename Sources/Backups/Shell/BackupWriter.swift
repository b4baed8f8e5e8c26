import Base
import KV

/// Writes a new backup, one store after the other. Only the owner can read its files.
///
/// Used by one thread, whose calls block. It keeps no rows in memory.
package final class BackupWriter {
    package var manifest: BackupManifest
    private let directory: String
    /// The files that this writer has created.
    private var paths: [String] = []

    /// `directory` must be absent or empty.
    package init(_ directory: String, startedAt: WallTime) throws(FileError) {
        self.directory = directory
        manifest = BackupManifest(startedAt: startedAt)
        try Directory.create(directory)
        if let other = try Directory.names(in: directory).first(where: { $0 != "lost+found" }) {
            throw FileError(
                path: directory,
                problem: "is not empty (it holds \(other)); use a new or empty directory")
        }
        for file in manifest.files {
            _ = try OpenFile(path(of: file), for: .creating)
            paths.append(path(of: file))
        }
    }

    /// Appends bytes to the file at `index` in the manifest.
    package func append(_ bytes: [UInt8], to index: Int) throws(FileError) {
        let file = manifest.files[index]
        try OpenFile(path(of: file), for: .writing).write(bytes, at: file.byteCount)
        manifest.files[index].byteCount += bytes.count
        manifest.files[index].checksum = Checksum.crc32c(bytes, from: file.checksum)
    }

    /// Returns to an earlier state of the manifest, and discards what was appended since.
    package func rollBack(to earlier: BackupManifest) throws(FileError) {
        manifest = earlier
        for file in manifest.files {
            try OpenFile(path(of: file), for: .writing).truncate(to: file.byteCount)
        }
    }

    /// Makes the rows durable, and then writes the manifest.
    package func finish() throws(FileError) {
        for path in paths { try OpenFile(path, for: .writing).sync() }
        try Directory.sync(directory)
        let path = directory + "/" + BackupManifest.name
        paths.insert(path, at: 0)
        try FileBytes.replace(path, with: Array(manifest.text.utf8))
    }

    /// Deletes the files of a backup that has failed.
    package func discard() { for path in paths { try? Directory.remove(file: path) } }

    private func path(of file: BackupManifest.File) -> String { directory + "/" + file.name }
}
