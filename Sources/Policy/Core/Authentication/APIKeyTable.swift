import Base

/// The keys of the HTTP API: one `NAME:sha256:HEX` per line, where HEX is the digest of a key. The
/// table is immutable: a reload either builds a new table or keeps the old one.
///
/// `apus apikey` generates long random keys, so one round of a fast hash is enough.
package struct APIKeyTable: Equatable, Sendable {
    /// The maximum number of keys in one file.
    package static let keysMax = 10_000

    /// A name and the digest of its key.
    private struct Entry: Equatable {
        var name: String
        var digest: [UInt8]
    }

    /// Nil if no key file is configured.
    private var entries: [Entry]?
    package private(set) var warnings = FileWarnings()

    /// Creates the table of a node that has no key file.
    package init() {}

    /// True only if no key file is configured. A file without keys still requires a key, so that
    /// removing the last key closes the API instead of opening it.
    package var isEmpty: Bool { entries == nil }

    /// Parses a whole file. `path` is used in error messages.
    package init(_ text: [UInt8], path: String) throws(PolicyFileError) {
        let remedy = "create a key with: apus apikey \(path) NAME"
        var entries: [Entry] = []
        var names: Set<String> = []
        for line in try TextFile.entries(text, path: path) {
            try line.checkUnquotable(line.text)
            let parts = line.text.split(separator: ":", omittingEmptySubsequences: false)
                .map { String($0).trimmed }
            guard parts.count == 3, Self.isName(parts[0][...]), parts[1] == "sha256",
                let digest = Self.bytes(hex: parts[2][...])
            else { throw line.error("is not of the form NAME:sha256:DIGEST", remedy) }
            guard names.insert(parts[0]).inserted else {
                throw line.error("is a second key for '\(parts[0])'", "remove one of the two")
            }
            guard entries.count < Self.keysMax else {
                throw line.error("exceeds the limit of \(Self.keysMax) keys", "remove unused keys")
            }
            entries.append(Entry(name: parts[0], digest: digest))
        }
        self.entries = entries
        if entries.isEmpty {
            warnings.add(
                PolicyFileError(
                    path: path, problem: "has no keys, so the API accepts no key", remedy: remedy))
        }
    }

    /// Returns the name of `key`, or nil if the key is unknown. The comparison takes constant time,
    /// so timing does not reveal how close a guess was.
    package func name(of key: String) -> String? {
        let digest = Digest.sha256(Array(key.utf8))
        var found: String?
        for entry in entries ?? [] where ConstantTime.equals(entry.digest, digest) {
            found = entry.name
        }
        return found
    }

    /// Returns the file line for a key, or nil if `name` is not a valid key name.
    package static func line(name: String, key: String) -> String? {
        guard isName(name[...]) else { return nil }
        let digits = Digest.sha256(Array(key.utf8)).map { byte in
            (byte < 16 ? "0" : "") + String(byte, radix: 16)
        }
        return "\(name):sha256:\(digits.joined())"
    }

    private static func isName(_ name: Substring) -> Bool { TenantName(name) != nil }

    private static func bytes(hex: Substring) -> [UInt8]? {
        let digits = Array(hex.utf8)
        guard digits.count == 64 else { return nil }
        var bytes: [UInt8] = []
        for index in stride(from: 0, to: digits.count, by: 2) {
            let pair = String(decoding: digits[index..<index + 2], as: UTF8.self)
            guard pair.allSatisfy(\.isHexDigit), let byte = UInt8(pair, radix: 16) else {
                return nil
            }
            bytes.append(byte)
        }
        return bytes
    }
}
