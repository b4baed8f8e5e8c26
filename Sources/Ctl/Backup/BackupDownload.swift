import APIModel
import Backups
import Base
import EventLoops
import NodeAPI

/// Writes a backup from the exports of all ranges, in key order.
///
/// The end of one export is the start of the next. Ranges never merge, so that key stays a boundary
/// whatever splits happen in between. A range whose export fails is exported again.
///
/// Used by one thread, whose calls block. It holds one response at a time.
struct BackupDownload {
    /// How often the export of one range is attempted, and the pause between attempts.
    private static let attemptsMax = 10
    private static let retryPause = Duration.seconds(1)
    private static let progressInterval = Duration.seconds(1)
    /// The flag and the checksum that precede the bytes of a response.
    private static let headBytes = 5

    private let client: APIClient
    private let writer: BackupWriter
    private var rangeCount = 0
    private var nextProgress = Clocks.boot + progressInterval

    init(_ client: APIClient, to writer: BackupWriter) {
        self.client = client
        self.writer = writer
    }

    mutating func run() throws(CtlError) {
        for file in writer.manifest.files.indices {
            var start: String? = ""
            while let key = start { start = try copyRangeWithRetries(at: key, to: file) }
        }
        try Self.writing { () throws(FileError) in try writer.finish() }
    }

    /// Returns the start of the next range, or nil after the last one.
    private mutating func copyRangeWithRetries(
        at start: String, to file: Int
    ) throws(CtlError) -> String? {
        let before = writer.manifest
        var attempts = 0
        while true {
            do {
                return try copyRange(at: start, to: file)
            } catch {
                attempts += 1
                guard attempts < Self.attemptsMax, isTransient(error) else { throw error }
                Terminal.printError("retrying a range: \(error.text.printable)")
            }
            try Self.writing { () throws(FileError) in try writer.rollBack(to: before) }
            ThreadPause.wait(for: Self.retryPause)
        }
    }

    private func isTransient(_ error: CtlError) -> Bool {
        if error.status == 503 || error.status == 504 { return true }
        // Before the first export, any other failure is most likely a wrong address.
        guard !writer.manifest.cluster.isEmpty else { return false }
        return error.status == 404 || error.kind == .unavailable || error.kind == .outcomeUnknown
    }

    private mutating func copyRange(at start: String, to file: Int) throws(CtlError) -> String? {
        let store = "\(writer.manifest.files[file].store)"
        let export = try client.send(
            .post, "backup/exports",
            body: .body(ExportRequestBody.self, [\.store: .text(store), \.start: .text(start)])
        ).view(ExportBody.self)
        let path = APIPath("backup", "exports", export.id ?? "")
        do throws(CtlError) {
            try describe(export)
            try copyRows(from: path, to: file)
        } catch {
            _ = try? client.send(.delete, path)
            throw error
        }
        rangeCount += 1
        return export.end
    }

    /// Adds what the manifest says about an export.
    private func describe(_ export: JSONView<ExportBody>) throws(CtlError) {
        guard let cluster = export.cluster, RangeNotation.key(cluster) != nil,
            let version = export.clusterVersion.flatMap({ UInt8(exactly: $0) }),
            let time = export.time, let term = export.term
        else { throw CtlError(.refused, "unexpected response; is this an Apus node?") }
        var manifest = writer.manifest
        guard manifest.cluster.isEmpty || manifest.cluster == cluster else {
            throw CtlError(.refused, "\(client.address) now belongs to another cluster")
        }
        // A restore counts the downtime from this date, so it should not depend on this machine.
        if manifest.cluster.isEmpty, let wallTime = export.wallTime {
            manifest.startedAt = WallTime(milliseconds: UInt64(clamping: wallTime))
        }
        manifest.cluster = cluster
        manifest.clusterVersion = max(manifest.clusterVersion, ClusterVersion(rawValue: version))
        manifest.time = max(manifest.time, WallTime(milliseconds: UInt64(clamping: time)))
        manifest.term = max(manifest.term, UInt64(clamping: term))
        writer.manifest = manifest
    }

    private mutating func copyRows(from path: APIPath, to file: Int) throws(CtlError) {
        var offset = 0
        while true {
            let body = try client.download(path.with(["offset": "\(offset)"]).text)
            let bytes = Array(body.dropFirst(Self.headBytes))
            let checksum = body.prefix(Self.headBytes).dropFirst().reduce(UInt32(0)) {
                $0 << 8 | UInt32($1)
            }
            guard body.count >= Self.headBytes, checksum == Checksum.crc32c(bytes) else {
                throw CtlError(.unavailable, "a response was damaged in transit")
            }
            try Self.writing { () throws(FileError) in try writer.append(bytes, to: file) }
            offset += bytes.count
            reportProgress(file)
            if body[0] != 0 { return }
        }
    }

    private mutating func reportProgress(_ file: Int) {
        guard Clocks.boot >= nextProgress else { return }
        nextProgress = Clocks.boot + Self.progressInterval
        let files = writer.manifest.files
        let mebibytes = files.reduce(0) { $0 + $1.byteCount } >> 20
        Terminal.printError(
            "copying \(files[file].store): \(mebibytes) MiB written, \(rangeCount) ranges done")
    }

    /// Reports the failure of a local file.
    static func writing<Value>(_ body: () throws(FileError) -> Value) throws(CtlError) -> Value {
        do { return try body() } catch { throw CtlError(.refused, "\(error)") }
    }
}
