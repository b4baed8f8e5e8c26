import Base
import Policy

/// The only folder from which sinks and sources read files. Its calls block, and no error quotes
/// a file's contents.
package struct SecretFolder: Sendable {
    /// The name of a file in the folder. It cannot refer to another folder.
    package struct File: Equatable, Sendable {
        package let name: String

        package init?(_ name: String) {
            guard name.isWord(orHas: "._-"), !name.hasPrefix("."), name.utf8.count <= 255 else {
                return nil
            }
            self.name = name
        }
    }

    private static let fileBytesMax = 1 << 20

    private let path: String

    package init(path: String) { self.path = path }

    /// The path of a file that is readable now.
    package func path(of file: File) throws(ConnectorFailure) -> String {
        _ = try bytes(of: file)
        return path + "/" + file.name
    }

    package func bytes(of file: File) throws(ConnectorFailure) -> [UInt8] {
        guard !path.isEmpty else {
            throw ConnectorFailure(
                .configuration, "cannot read \(file.name); set the option sinks.secretsDirectory")
        }
        do {
            return try FileBytes.read(path + "/" + file.name, limit: Self.fileBytesMax)
        } catch {
            throw ConnectorFailure(
                .configuration, "\(error); put the file into sinks.secretsDirectory on every node")
        }
    }

    /// The only line of a file, such as a password.
    package func line(of file: File) throws(ConnectorFailure) -> String {
        let bytes = try bytes(of: file)
        do {
            return try SecretFile.line(bytes, path: file.name)
        } catch {
            throw ConnectorFailure(.configuration, error.description)
        }
    }
}
