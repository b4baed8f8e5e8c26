/// Edits files whose lines have the form `name:value`: passwords and API keys.
package enum EntryLines {
    /// Sets the line of `name`, or removes it if `line` is nil. All other bytes stay as they are,
    /// and a new line gets the file's line ending. `existed` is true if the name was in the file.
    /// A file in UTF-16 becomes UTF-8. `nameOf` finds the name in a line.
    package static func edit(
        _ saved: [UInt8], path: String, name: String, line: String?,
        nameOf: (String) -> String? = { $0.cut(at: ":")?.head }
    ) throws(PolicyFileError) -> (bytes: [UInt8], existed: Bool) {
        let bytes = try TextFile.text(saved, path: path)
        let lines = TextFile.rawLines(bytes)
        let firstEnding = lines.first?.ending ?? []
        let ending = firstEnding.isEmpty ? [0x0A] : firstEnding
        var edited = saved.starts(with: TextFile.byteOrderMark) ? TextFile.byteOrderMark : []
        var existed = false
        for old in lines {
            let oldName = nameOf(String(decoding: old.content, as: UTF8.self))?.trimmed
            if oldName.map({ ExactName($0) }) != ExactName(name) {
                edited += old.content + (old.ending.isEmpty ? ending : old.ending)
                continue
            }
            if let line, !existed { edited += Array(line.utf8) + ending }
            existed = true
        }
        if let line, !existed { edited += Array(line.utf8) + ending }
        return (edited, existed)
    }
}
