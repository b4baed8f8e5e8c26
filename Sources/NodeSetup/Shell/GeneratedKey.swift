import Base
import Policy

/// The administrator's API key that a node keeps in its data directory if it requires logins,
/// unless it has `admin.apiKeyFile`. The file holds only the key.
///
/// A value is the file as it was read. Reading and creating block, so they must not run on a loop.
/// A required key stays required if its file is missing or invalid.
package struct GeneratedKey: Sendable {
    private static let bytesMax = 4_096

    package let path: String
    /// Whether the node's own configuration has logins. The key is accepted in any case, because
    /// `apus ctl` finds it.
    package let isRequired: Bool
    /// The key as a table with one entry, or the reason why there is none.
    package let table: Result<APIKeyTable, PolicyFileError>

    package static func path(in directory: String) -> String {
        let path = directory + "/admin.key"
        return Directory.absolute(path) ?? path
    }

    /// Reads the key. With `creating`, first writes a new one if the directory has none.
    package init(in directory: String, isRequired: Bool, creating: Bool) {
        path = Self.path(in: directory)
        self.isRequired = isRequired
        do {
            if creating, !FileBytes.exists(path) { try Self.create(path, in: directory) }
            let key = try SecretFile.line(Self.read(path), path: path)
            let line = APIKeyTable.line(name: "admin", key: key) ?? ""
            table = .success(try APIKeyTable(Array(line.utf8), path: path))
        } catch {
            table = .failure(error)
        }
    }

    /// Why the node has no key.
    package var failure: PolicyFileError? {
        guard case .failure(let error) = table else { return nil }
        return error
    }

    private static func create(_ path: String, in directory: String) throws(PolicyFileError) {
        let key = APIKeyTable.newKey { SecureRandom.bytes($0) }
        do {
            // With `storage: memory`, nothing else creates the directory.
            try Directory.create(directory)
            try FileBytes.replace(path, with: Array((key + "\n").utf8))
        } catch {
            throw PolicyFileError(
                path: error.path, problem: error.problem,
                remedy: "make dataDirectory writable, or set admin.apiKeyFile")
        }
    }

    private static func read(_ path: String) throws(PolicyFileError) -> [UInt8] {
        do {
            return try FileBytes.read(path, limit: bytesMax)
        } catch {
            throw PolicyFileError(
                path: path, problem: error.problem,
                remedy: "the node writes a missing key when it opens its data directory, and at "
                    + "a reload")
        }
    }
}
