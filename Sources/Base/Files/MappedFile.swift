import CLinux

/// A small file that is changed by writing to memory. The kernel writes it back in its own time, so
/// a change survives the end of the process, but not always a power failure.
package final class MappedFile {
    package let bytes: UnsafeMutableRawBufferPointer

    /// Creates the file or overwrites its start. Nil if that fails, or the file cannot be mapped.
    package init?(_ path: String, contents: [UInt8]) {
        guard let file = try? OpenFile(path, for: .locking) else { return nil }
        guard (try? file.write(contents, at: 0)) != nil,
            let start = apus_file_map(file.descriptor, contents.count)
        else { return nil }
        bytes = UnsafeMutableRawBufferPointer(start: start, count: contents.count)
    }

    deinit { apus_file_unmap(bytes.baseAddress, bytes.count) }
}
