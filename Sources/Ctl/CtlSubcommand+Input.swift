import APIModel
import Base
import JSONCoding
import Policy

extension CtlSubcommand {
    /// The largest value of `admin.bodyBytesMax`.
    static var inputBytesMax: Int { 256 << 20 }

    /// Splits arguments of the form `NAME=VALUE`.
    func pairs(_ arguments: [String]) throws(CtlError) -> [(name: String, value: String)] {
        try arguments.map { argument throws(CtlError) in
            let parts = argument.split(
                separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            guard parts.count == 2 else {
                throw CtlError(.usage, "'\(argument)' is not NAME=VALUE")
            }
            return (String(parts[0]), String(parts[1]))
        }
    }

    /// The user properties of a message, from arguments of the form `NAME=VALUE`.
    func userProperties(_ arguments: [String]) throws(CtlError) -> [JSONValue] {
        try pairs(arguments).map {
            .body(UserPropertyBody.self, [\.name: .text($0), \.value: .text($1)])
        }
    }

    /// Reads a text file like `read`, and returns it as UTF-8 without a byte order mark.
    func readText(_ path: String) throws(CtlError) -> [UInt8] { TextFile.utf8(try read(path)) }

    /// Reads a file, or standard input if the path is `-`.
    func read(_ path: String) throws(CtlError) -> [UInt8] {
        let bytesMax = Self.inputBytesMax
        guard path == "-" else {
            return try CtlError.reading { try FileBytes.read(path, limit: bytesMax) }
        }
        let bytes: [UInt8]?
        do {
            bytes = try Terminal.readInput(bytesMax: bytesMax)
        } catch {
            throw CtlError(.usage, "cannot read standard input: \(error)")
        }
        guard let bytes else {
            throw CtlError(.usage, "standard input is longer than \(bytesMax) bytes")
        }
        return bytes
    }
}

extension CtlReport {
    /// Reports the content of a message: unchanged, unless it goes to a terminal.
    init(json: JSONValue, content: [UInt8]) {
        let lines = String(decoding: content, as: UTF8.self).split(
            omittingEmptySubsequences: false, whereSeparator: \.isNewline)
        self.init(
            json: json, text: lines.map { String($0).printable }.joined(separator: "\n"),
            raw: Terminal.isStandardOutput ? nil : content)
    }
}
