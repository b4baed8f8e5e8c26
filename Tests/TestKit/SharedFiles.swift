import Foundation

/// Files in `../shared`, next to the checkout. They are not part of the repository.
///
/// `APUS_SHARED` overrides the location. A test that needs these files is skipped, with a reason,
/// if they are missing:
///
///     @Test("…", .enabled(if: SharedFiles.has("scripts"), "needs ../shared/scripts"))
package enum SharedFiles {
    /// Returns the file or folder. If it does not exist, prints the reason for skipping and returns
    /// nil.
    package static func require(_ path: String) -> URL? {
        let url = folder.appendingPathComponent(path)
        if FileManager.default.fileExists(atPath: url.path) { return url }
        print("skipped: \(url.path) does not exist")
        return nil
    }

    package static func has(_ path: String) -> Bool {
        FileManager.default.fileExists(atPath: folder.appendingPathComponent(path).path)
    }

    private static let folder: URL = {
        if let path = ProcessInfo.processInfo.environment["APUS_SHARED"] {
            return URL(fileURLWithPath: path)
        }
        var url = URL(fileURLWithPath: #filePath)
        for _ in 0..<4 { url.deleteLastPathComponent() }
        return url.appendingPathComponent("shared")
    }()
}
