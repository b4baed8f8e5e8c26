import Base
import FoundationEssentials
import Policy

/// Finds and reads the files that a mosquitto.conf names.
package struct MosquittoFiles {
    let configuration: String
    private let root: String

    /// `root` is put before each absolute path in the configuration.
    package init(configuration: String, root: String?) {
        self.configuration = configuration
        self.root = root.map(Self.absolute) ?? ""
    }

    package static func absolute(_ path: String) -> String {
        path.hasPrefix("/") ? path : FileManager.default.currentDirectoryPath + "/" + path
    }

    /// A relative path starts in the working directory, as in mosquitto, or else beside the
    /// configuration.
    func locate(_ path: String) -> String {
        if path.hasPrefix("/") { return root + path }
        guard !FileBytes.exists(path), let slash = configuration.lastIndex(of: "/") else {
            return Self.absolute(path)
        }
        return Self.absolute(configuration[...slash] + path)
    }

    func read(_ option: MosquittoOption) throws(PolicyFileError) -> (bytes: [UInt8], path: String) {
        let path = locate(option.value)
        do { return (try FileBytes.read(path), path) } catch { throw failure(error, option) }
    }

    /// The paths in a folder, in the order in which mosquitto includes them.
    func list(_ option: MosquittoOption) throws(PolicyFileError) -> [String] {
        func order(_ name: String) -> [UInt8] {
            name.utf8.flatMap { [(0x61...0x7A).contains($0) ? $0 - 0x20 : $0, $0] }
        }
        let path = locate(option.value)
        do {
            return try Directory.names(in: path)
                .sorted { order($0).lexicographicallyPrecedes(order($1)) }.map { path + "/" + $0 }
        } catch {
            throw failure(error, option)
        }
    }

    private func failure(_ error: FileError, _ option: MosquittoOption) -> PolicyFileError {
        option.line.error(
            error.description,
            error.cause == .missing
                ? "if the files were copied or belong to a container, give --root"
                : "run the command as a user who can read it")
    }
}
