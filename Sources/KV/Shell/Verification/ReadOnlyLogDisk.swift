import Base

/// Reads the segments of a log folder and refuses every change. Unlike `FileDisk`, it does not
/// delete the files of removed segments.
final class ReadOnlyLogDisk: LogDisk {
    private static let ending = ".log"
    private static let digitCount = 16
    private let folder: String
    var syncedMark: LogMark? = .zero

    init(folder: String) { self.folder = folder }

    func path(of segment: UInt64) -> String {
        let digits = String(segment, radix: 16)
        let zeros = String(repeating: "0", count: Self.digitCount - digits.count)
        return folder + "/" + zeros + digits + Self.ending
    }

    func segments() throws(StoreError) -> [UInt64] {
        do throws(FileError) {
            return try Directory.names(in: folder).compactMap { name in
                let number = UInt64(name.prefix(Self.digitCount), radix: 16)
                return number.flatMap { path(of: $0) == folder + "/" + name ? $0 : nil }
            }.sorted()
        } catch {
            throw StoreError(error)
        }
    }

    func read(_ segment: UInt64) throws(StoreError) -> [UInt8] {
        do throws(FileError) {
            let file = try OpenFile(path(of: segment), for: .reading)
            return try file.read(try file.size(), at: 0)
        } catch {
            throw StoreError(error)
        }
    }

    private var refusal: StoreError { StoreError(.readOnly, folder, "is open for reading only") }

    func create(_ segment: UInt64, beginningWith bytes: [UInt8], reserve: Int) throws(StoreError) {
        throw refusal
    }
    func append(_ parts: [UnsafeRawBufferPointer]) throws(StoreError) { throw refusal }
    func sync() throws(StoreError) { throw refusal }
    func truncate(_ segment: UInt64, to size: Int) throws(StoreError) { throw refusal }
    func remove(_ segment: UInt64) throws(StoreError) { throw refusal }
}
