import CResources

/// A file of the web console, which `Console.c` compiles into the binary from `Resources/Console`.
struct ConsoleFile: Sendable {
    let contentType: String
    let bytes: [UInt8]

    /// The files by name.
    static let all: [String: ConsoleFile] = {
        var files: [String: ConsoleFile] = [:]
        var index = 0
        while let file = apus_console_file(index)?.pointee {
            let name = String(cString: file.name)
            files[name] = ConsoleFile(
                contentType: contentType(of: name), bytes: Array(String(cString: file.text).utf8))
            index += 1
        }
        return files
    }()

    private static func contentType(of name: String) -> String {
        let types = [
            "html": "text/html", "css": "text/css", "js": "text/javascript", "svg": "image/svg+xml",
        ]
        let ending = String(name.split(separator: ".").last ?? "")
        return "\(types[ending] ?? "text/plain"); charset=utf-8"
    }
}
