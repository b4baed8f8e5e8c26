import Base
import Policy

/// Reads the password, rule, ban and API key files. Blocks, so it must not run on an event loop.
package enum PolicyFiles {
    package static func passwords(_ path: String) throws(PolicyFileError) -> PasswordTable {
        try decode(path) { bytes, path throws(PolicyFileError) in
            try PasswordTable(bytes, path: path)
        }
    }

    package static func rules(
        _ path: String, format: AccessFormat
    ) throws(PolicyFileError) -> AccessTable {
        try decode(path) { (text, path) throws(PolicyFileError) in
            var table =
                switch format {
                case .apus: try AccessFileDecoder.decode(text, path: path)
                case .mosquitto: try MosquittoAccessDecoder.decode(text, path: path)
                }
            try MisplacedDenial.refuse(in: table, path: path)
            table.fingerprint = max(UInt32(truncatingIfNeeded: BucketHash.hash(text)), 1)
            table.source = (path, text)
            return table
        }
    }

    package static func bans(_ path: String) throws(PolicyFileError) -> BanTable {
        try BanFileDecoder.decode(bytes(path), path: path)
    }

    /// The warnings about all files that the configuration names. A broken file has none.
    package static func warnings(_ configuration: Configuration) -> [String] {
        let authorisation = configuration.authorisation
        let table = try? rules(authorisation.file, format: authorisation.format)
        let all: [FileWarnings?] = [
            try? passwords(configuration.authentication.passwordFile)
                .warnings(with: configuration.authentication),
            try? bans(configuration.authentication.banFile).warnings,
            try? APIKeyTable.read(configuration.admin.apiKeyFile).warnings,
        ]
        return all.flatMap { $0?.messages ?? [] } + (table?.fileWarnings(configuration) ?? [])
    }

    /// If the file is invalid because it belongs to another broker, the error says that.
    private static func decode<Table>(
        _ path: String, _ decoder: ([UInt8], String) throws(PolicyFileError) -> Table
    ) throws(PolicyFileError) -> Table {
        let bytes = try bytes(path)
        do {
            return try decoder(bytes, path)
        } catch {
            try ForeignFile.refuse(bytes, path: path)
            throw error
        }
    }

    package static func bytes(_ path: String) throws(PolicyFileError) -> [UInt8] {
        do throws(FileError) {
            return try FileBytes.read(path)
        } catch {
            throw PolicyFileError(
                path: path, problem: error.problem, remedy: "check the path and its permissions")
        }
    }
}

extension AccessTable {
    func fileWarnings(_ configuration: Configuration) -> [String] {
        warnings(
            path: configuration.authorisation.file, listeners: configuration.clientListenerNames)
    }
}

extension APIKeyTable {
    /// Reads a key file. An empty path means that no key file is configured.
    package static func read(_ path: String) throws(PolicyFileError) -> APIKeyTable {
        path.isEmpty ? APIKeyTable() : try APIKeyTable(PolicyFiles.bytes(path), path: path)
    }
}
