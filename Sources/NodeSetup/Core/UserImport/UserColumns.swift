import Policy

/// The header of a CSV file of users: which column holds what.
struct UserColumns {
    /// What a column may hold.
    enum Field: CaseIterable {
        case user, tenant, password, hash, salt, superuser

        /// The headings in lower case, with only their letters and digits. The first one that a
        /// file has is used, so `username` is the login name if there is also a `name`.
        var headings: [String] {
            switch self {
            case .user:
                ["username", "user", "login", "userid", "clientid", "deviceid", "device", "name"]
            case .tenant: ["tenant", "tenantid", "tenantname", "namespace"]
            case .password: ["password", "passwd", "secret"]
            case .hash: ["passwordhash", "hash"]
            case .salt: ["salt"]
            case .superuser: ["issuperuser", "superuser"]
            }
        }
    }

    /// A title and notes may come before the header.
    private static let headerLineMax = 20
    /// Marks the members of a JSON object, which are read like columns.
    static let noDelimiter: UInt8 = 0

    let header: CSVReader.Row
    let delimiter: UInt8
    private let headings: [String]
    private var indexes: [Field: Int] = [:]

    init(_ header: CSVReader.Row, delimiter: UInt8) {
        self.header = header
        self.delimiter = delimiter
        let headings = header.cells.map { cell in
            cell.text.lowercased().filter { $0.isLetter || $0.isNumber }
        }
        self.headings = headings
        for field in Field.allCases {
            indexes[field] = field.headings.compactMap { headings.firstIndex(of: $0) }.first
        }
    }

    /// Finds the header and the delimiter. Returns nil if the file has no header.
    static func find(in lines: [TextFile.RawLine], path: String, needsPassword: Bool) -> Self? {
        let first = lines.firstIndex { !$0.content.isEmpty }
        for index in lines.indices.prefix(headerLineMax) {
            let candidates = CSVReader.delimiters.compactMap { delimiter in
                var reader = CSVReader(lines[index...index], delimiter: delimiter, path: path)
                return (try? reader.next()).map { Self($0, delimiter: delimiter) }
            }.filter { $0.has(.user) }
            guard let best = candidates.max(by: { $0.headings.count < $1.headings.count })
            else { continue }
            if best.has(.password) || best.has(.hash) { return best }
            // Further down in a plain list of names, `device` is a name.
            if !needsPassword, best.headings.count > 1 || index == first { return best }
        }
        return nil
    }

    func has(_ field: Field) -> Bool { indexes[field] != nil }

    /// The headings of the columns that are not read.
    var unused: [String] {
        headings.indices.filter { !indexes.values.contains($0) && !headings[$0].isEmpty }
            .map { header.cells[$0].text.trimmed }
    }

    func checkUnique() throws(PolicyFileError) {
        for index in indexes.values.sorted() where headings.lastIndex(of: headings[index]) != index
        {
            throw header.line.error("has two columns '\(headings[index])'", "remove one")
        }
    }

    /// Whether the row describes a user. Files that were joined repeat the header.
    func isUser(_ row: CSVReader.Row) throws(PolicyFileError) -> Bool {
        let texts = row.cells.map(\.text.trimmed)
        if texts.elementsEqual(header.cells.lazy.map(\.text.trimmed)) { return false }
        if texts[0].hasPrefix("#"), texts.dropFirst().allSatisfy(\.isEmpty) { return false }
        guard texts.dropFirst(headings.count).allSatisfy(\.isEmpty) else {
            throw row.line.error(
                "has \(texts.count) values, but the header has \(headings.count)",
                "put a value that contains the delimiter in double quotes")
        }
        return true
    }

    /// The trimmed value of a field; empty if the file or the row lacks it.
    func value(_ field: Field, in row: CSVReader.Row) -> String {
        let text = cell(field, row).text.trimmed
        return delimiter == Self.noDelimiter ? text : SpreadsheetText.value(of: text)
    }

    /// The password. Spaces around it may be padding or part of it, so they need quotes, unless
    /// the header shows that the file is padded.
    func password(in row: CSVReader.Row) throws(PolicyFileError) -> String {
        let (cell, heading) = (cell(.password, row), cell(.password, header).text)
        let trimmed = cell.text.trimmed
        if cell.isQuoted, !trimmed.isEmpty { return cell.text }
        guard trimmed.isEmpty || trimmed == cell.text || heading != heading.trimmed else {
            throw row.line.error(
                "has a space or an invisible character before or after the password",
                "remove it, or put the password in double quotes if it is part of it")
        }
        return trimmed
    }

    private func cell(_ field: Field, _ row: CSVReader.Row) -> CSVReader.Cell {
        indexes[field].flatMap { row.cells.dropFirst($0).first } ?? CSVReader.Cell()
    }
}
