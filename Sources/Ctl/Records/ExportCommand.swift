import Base
import CommandLines
import Glibc
import JSONCoding

/// `apus ctl export`: writes the stored configuration of all tenants. Nothing is written until all
/// of it has been read, so a failure leaves no partial file.
struct ExportCommand: CtlSubcommand {
    static let configuration = CommandConfiguration(
        commandName: "export", abstract: "Write the stored configuration of all tenants to a file.",
        discussion: """
            The file has the password hashes of users and the digests of API keys, so only its \
            owner may read it. It has no messages and no sessions; for those, use 'backup'.
            """)

    @Argument(help: "A new file, or - for standard output.", completion: .file()) var file: String
    @Flag(help: "Replace the file if it exists.") var replace = false
    @OptionGroup var selection: KindOptions

    func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
        var notes = try checkFile()
        let (bytes, counts) = try content(client)
        let summary = counts.sorted { $0.key < $1.key }.map { "\($0.key) \($0.value)" }
        let text = "Exported: \(summary.joined(separator: ", ").nonEmpty ?? "no records")."
        let json: JSONValue = [
            "counts": .object(counts.map { JSONMember($0.key, .integer($0.value)) })
        ]
        guard file == "-" else {
            try CtlError.reading { try FileBytes.replace(file, with: bytes) }
            return CtlReport(json: json, text: text, notes: notes)
        }
        do { try Terminal.write(bytes) } catch {
            throw CtlError(.outcomeUnknown, "cannot write to standard output: \(error)")
        }
        notes.append(text)
        var report = CtlReport(json: json, text: "", notes: notes)
        report.isPrinted = true
        return report
    }

    /// Whoever types `export` for `import` must not lose the file. Returns warnings.
    private func checkFile() throws(CtlError) -> [String] {
        var facts = stat()
        guard file != "-", lstat(file, &facts) == 0 else { return [] }
        guard facts.st_mode & S_IFMT == S_IFREG else {
            throw CtlError(.usage, "\(file) is not a regular file; name a file, or - for a pipe")
        }
        guard replace else {
            throw CtlError(.usage, "\(file) exists; choose another name, or add --replace")
        }
        guard facts.st_mode & S_IROTH != 0 else { return [] }
        return ["warning: \(file) keeps its permissions, which let everybody read it"]
    }

    private func content(_ client: APIClient) throws(CtlError) -> ([UInt8], [String: Int]) {
        var bytes = ExportFile.start.encoded + [0x0A]
        let end = ExportFile.end.encoded + [0x0A]
        var counts: [String: Int] = [:]
        try client.forEachRecordPage(of: selection.kinds) { items throws(CtlError) in
            for item in items {
                let kind = item["kind"]?.text ?? ""
                guard selection.only.isEmpty || RecordKind(rawValue: kind) != nil else { continue }
                bytes += item.printable
                bytes.append(0x0A)
                counts[kind, default: 0] += 1
            }
            guard bytes.count + end.count <= Self.inputBytesMax else {
                throw CtlError(
                    .refused,
                    "the export exceeds the \(Self.inputBytesMax >> 20) MiB that an import reads; "
                        + "add '--except users', and move those with 'apus ctl users export'")
            }
        }
        return (bytes + end, counts)
    }
}
