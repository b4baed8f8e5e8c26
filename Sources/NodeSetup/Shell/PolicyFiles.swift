import Base
import Policy

/// Reads the password, rule, ban and API key files. Blocks, so it must not run on an event loop.
package enum PolicyFiles {
    package static func passwords(_ path: String) throws(PolicyFileError) -> PasswordTable {
        try PasswordTable(bytes(path), path: path)
    }

    package static func rules(
        _ path: String, format: AccessFormat
    ) throws(PolicyFileError) -> AccessTable {
        switch format {
        case .apus: try AccessFileDecoder.decode(bytes(path), path: path)
        case .mosquitto: try MosquittoAccessDecoder.decode(bytes(path), path: path)
        }
    }

    package static func bans(_ path: String) throws(PolicyFileError) -> BanTable {
        try BanFileDecoder.decode(bytes(path), path: path)
    }

    /// The warnings about all files that the configuration names. A broken file has none.
    package static func warnings(_ configuration: Configuration) -> [String] {
        let authorisation = configuration.authorisation
        let all: [FileWarnings?] = [
            try? passwords(configuration.authentication.passwordFile)
                .warnings(with: configuration.authentication),
            try? bans(configuration.authentication.banFile).warnings,
            try? rules(authorisation.file, format: authorisation.format).warnings,
            try? APIKeyTable.read(configuration.admin.apiKeyFile).warnings,
        ]
        return all.flatMap { $0?.messages ?? [] }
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

extension APIKeyTable {
    /// Reads a key file. An empty path means that no key file is configured.
    package static func read(_ path: String) throws(PolicyFileError) -> APIKeyTable {
        path.isEmpty ? APIKeyTable() : try APIKeyTable(PolicyFiles.bytes(path), path: path)
    }
}
