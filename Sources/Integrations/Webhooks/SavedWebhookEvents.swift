import Base
import Policy

/// The folder in which the events of webhooks wait while their node is stopped.
///
/// ```
///   file name:  the SHA-256 of the URL in hexadecimal, because a URL may contain a token
///   content:    a line for each event, oldest first:  TYPE TENANT JSON
///               and last, the line                    checksum CRC32C-OF-ALL-EARLIER-LINES
/// ```
/// Its calls block. A file is bounded by `webhooks.queueBytes` plus one batch.
package struct SavedWebhookEvents: Sendable {
    private static let newline = UInt8(ascii: "\n")

    private let folder: String

    package init(dataDirectory: String) { folder = dataDirectory + "/webhooks" }

    package func save(_ events: [EncodedPlatformEvent], for url: String) throws(FileError) {
        var bytes: [UInt8] = []
        for event in events {
            bytes += "\(event.type.rawValue) \(event.tenant.text) ".utf8
            bytes += event.json
            bytes.append(Self.newline)
        }
        let checksum = Self.checksumLine(of: bytes[...])
        bytes += checksum
        try Directory.create(folder)
        try FileBytes.replace(path(of: url), with: bytes)
    }

    /// Returns the events of a URL, and deletes their file.
    package func take(for url: String) throws(FileError) -> [EncodedPlatformEvent] {
        let path = path(of: url)
        guard FileBytes.exists(path) else { return [] }
        let bytes = try FileBytes.read(path, limit: .max)
        try Directory.remove(file: path)
        let end = bytes.dropLast().lastIndex(of: Self.newline).map { $0 + 1 } ?? 0
        let lines = bytes[..<end].split(separator: Self.newline)
        let events = lines.compactMap(Self.event)
        guard bytes[end...].elementsEqual(Self.checksumLine(of: bytes[..<end])),
            events.count == lines.count
        else { throw FileError(path: path, problem: "is damaged, and was deleted") }
        return events
    }

    /// Deletes the files of all other URLs, and returns their number.
    package func removeAll(besides urls: [String]) throws(FileError) -> Int {
        guard FileBytes.exists(folder) else { return 0 }
        let kept = Set(urls.map { path(of: $0) })
        let others = try Directory.names(in: folder).map { folder + "/" + $0 }
            .filter { !kept.contains($0) }
        for other in others { try Directory.remove(file: other) }
        return others.count
    }

    private func path(of url: String) -> String {
        folder + "/" + String(hexEncoding: Digest.sha256(Array(url.utf8)))
    }

    private static func checksumLine(of lines: ArraySlice<UInt8>) -> [UInt8] {
        let checksum = lines.withUnsafeBytes { Checksum.crc32c($0) }
        return Array("checksum \(checksum)\n".utf8)
    }

    private static func event(_ line: ArraySlice<UInt8>) -> EncodedPlatformEvent? {
        let parts = line.split(separator: UInt8(ascii: " "), maxSplits: 2)
        guard parts.count == 3,
            let type = PlatformEventType(rawValue: String(decoding: parts[0], as: UTF8.self)),
            let tenant = TenantName(String(decoding: parts[1], as: UTF8.self))
        else { return nil }
        return EncodedPlatformEvent(type, tenant: tenant, json: Array(parts[2]))
    }
}
