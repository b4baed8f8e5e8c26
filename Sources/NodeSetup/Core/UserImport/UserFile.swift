import Policy

/// The users of a file that `apus ctl users` reads.
///
/// Every name is valid, and occurs once in its tenant. Bounded by `PasswordTable.usersMax`. No
/// error quotes a value of a CSV row, because a password may be in the wrong column.
package struct UserFile: Sendable {
    /// The layout of a file with passwords.
    package enum Format: String, CaseIterable, Sendable {
        /// Lines of `user:hash`.
        case passwd
        /// Lines of `user:password`.
        case plain
        case csv
    }

    /// One user. Without a tenant, it belongs to that of the API key.
    package struct User: Equatable, Sendable {
        package let tenant: TenantName?
        package let name: ExactName
        package let credential: ImportedCredential
    }

    /// Names are compared by their bytes, so `e` with one of these differs from `é`.
    private static let combiningAccents: ClosedRange<Unicode.Scalar> = "\u{300}"..."\u{36F}"

    package private(set) var users: [User] = []
    package private(set) var warnings = FileWarnings()
    /// The tenant that the operator gave for all users. With it, names are taken literally.
    private let tenant: TenantName?
    /// Whether `tenant/user` names a tenant if nothing else does.
    private let splitsNames: Bool
    /// The line of each `tenant/user`.
    private var lineNumbers: [ExactName: Int] = [:]
    /// The ignored columns of which a warning has told.
    private var ignored: [String] = []

    /// An empty list.
    package init(tenant: TenantName?, splitsNames: Bool) {
        self.tenant = tenant
        self.splitsNames = splitsNames
    }

    /// Reads users with their passwords. Without a format, the file is CSV, or else a password
    /// file, whose passwords are hashed unless `isPlain` is set.
    package init(
        _ bytes: [UInt8], path: String, format: Format?, isPlain: Bool = false,
        tenant: TenantName?, splitsNames: Bool = true, terms: ImportedCredential.Terms
    ) throws(PolicyFileError) {
        self.tenant = tenant
        self.splitsNames = splitsNames
        let text = try Self.text(bytes, path: path)
        let lines = TextFile.rawLines(text)
        let columns = UserColumns.find(in: lines, path: path, needsPassword: true)
        let isCSV =
            (columns != nil || path.lowercased().hasSuffix(".csv"))
            && (try? PasswordTable(text, path: path)) == nil
        switch format ?? (isCSV ? .csv : isPlain ? .plain : .passwd) {
        case .passwd: try readPasswordFile(text, path: path)
        case .plain: try readPlain(text, path: path, terms)
        case .csv:
            guard let columns else {
                throw PolicyFileError(
                    path: path, problem: "has no header that names the columns",
                    remedy: "begin it with a line such as user,password or user,password_hash")
            }
            try readRows(lines, columns, terms)
        }
        if users.isEmpty {
            warnings = FileWarnings()
            warnings.add(PolicyFileError(path: path, problem: "has no users", remedy: "check it"))
        }
    }

    /// Reads only names: one on each line, or CSV with a header.
    package init(names bytes: [UInt8], path: String, tenant: TenantName?, splitsNames: Bool = true)
        throws(PolicyFileError)
    {
        self.tenant = tenant
        self.splitsNames = splitsNames
        let text = try Self.text(bytes, path: path)
        let lines = TextFile.rawLines(text)
        if let columns = UserColumns.find(in: lines, path: path, needsPassword: false) {
            try readRows(lines, columns, nil)
            return
        }
        for line in try TextFile.entries(text, path: path) {
            guard !line.text.utf8.contains(where: (CSVReader.delimiters + "\"".utf8).contains)
            else {
                throw line.error(
                    "looks like CSV, but the file has no header with a column 'user'",
                    "add a header, or write only one name on each line")
            }
            try Self.checkUnrounded(line.text, line)
            try add(user(line.text, .absent), line)
        }
    }

    /// The file as UTF-8.
    package static func text(_ bytes: [UInt8], path: String) throws(PolicyFileError) -> [UInt8] {
        try ForeignFile.refuse(bytes, path: path)
        if bytes.starts(with: [0x50, 0x4B, 3, 4]) || bytes.starts(with: [0xD0, 0xCF, 0x11, 0xE0]) {
            throw PolicyFileError(
                path: path, problem: "is a workbook or an archive", remedy: "save it as CSV UTF-8")
        }
        return try TextFile.text(bytes, path: path)
    }

    // MARK: Lines

    /// The table's warnings advise editing the file. The node warns of weak hashes itself.
    private mutating func readPasswordFile(_ text: [UInt8], path: String) throws(PolicyFileError) {
        let remedy = "give --format plain for lines of user:password; CSV needs a header"
        let table = try PasswordTable(text, path: path, remedy: remedy)
        users = table.entries.sorted { $0.key < $1.key }.map { user($0.text, .hashed($1)) }
    }

    private mutating func readPlain(
        _ text: [UInt8], path: String, _ terms: ImportedCredential.Terms
    ) throws(PolicyFileError) {
        for line in try TextFile.entries(text, path: path) {
            guard
                !["{\"", "[{", "\""].contains(where: line.text.hasPrefix)
                    || !line.text.contains("\":")
            else {
                throw line.error(
                    "looks like JSON", "remove whatever comes before its first bracket")
            }
            guard let (name, password) = line.text.cut(at: ":") else {
                throw line.error(
                    "has no 'user:' before the password",
                    "write user:password; CSV needs a header such as user,password")
            }
            guard password.cut(at: ":") == nil else {
                throw line.error(
                    "is ambiguous, because it has several colons",
                    "write the file as CSV, with the header user,password")
            }
            let credential = try ImportedCredential(
                password: password.trimmed, salt: "", terms, line)
            try add(user(name.trimmed, credential), line)
        }
    }

    // MARK: CSV

    /// Without `terms`, only the names are read.
    private mutating func readRows(
        _ lines: [TextFile.RawLine], _ columns: UserColumns, _ terms: ImportedCredential.Terms?
    ) throws(PolicyFileError) {
        let header = columns.header.line
        try check(columns)
        var reader = CSVReader(
            lines[header.number...], delimiter: columns.delimiter, path: header.path)
        while let row = try reader.next() {
            guard try columns.isUser(row) else { continue }
            try add(row, columns, terms)
        }
    }

    /// Adds the user that the members of a JSON object describe.
    package mutating func add(
        _ members: [(name: String, text: String)], _ line: TextLine,
        _ terms: ImportedCredential.Terms?
    ) throws(PolicyFileError) {
        let members = members.filter { $0 != ("namespace", "") }
        let header = CSVReader.Row(line: line, cells: members.map { .init(text: $0.name) })
        let columns = UserColumns(header, delimiter: UserColumns.noDelimiter)
        guard columns.has(.user), terms == nil || columns.has(.password) || columns.has(.hash)
        else {
            throw line.error(
                "is not a user with a password", "give user_id, and password or password_hash")
        }
        try check(columns)
        let cells = members.map { CSVReader.Cell(text: $0.text, isQuoted: true) }
        try add(CSVReader.Row(line: line, cells: cells), columns, terms)
    }

    private mutating func check(_ columns: UserColumns) throws(PolicyFileError) {
        try columns.checkUnique()
        guard !columns.unused.isEmpty, columns.unused != ignored else { return }
        ignored = columns.unused
        let names = ignored.joined(separator: ", ").excerpt
        warnings.add(
            columns.header.line.error("the columns \(names) are ignored", "rename any that matter"))
    }

    private mutating func add(
        _ row: CSVReader.Row, _ columns: UserColumns, _ terms: ImportedCredential.Terms?
    ) throws(PolicyFileError) {
        let name = columns.value(.user, in: row)
        try Self.checkUnrounded(name, row.line)
        let credential = try Self.credential(row, columns, terms)
        try add(user(name, credential, in: tenant(row, columns)), row.line)
        let flag = columns.value(.superuser, in: row)
        if flag == "1" || Units.flag(flag) == true {
            warnings.add(
                row.line.error(
                    "the superuser becomes an ordinary user", "allow its topics in the rules"))
        }
    }

    private static func credential(
        _ row: CSVReader.Row, _ columns: UserColumns, _ terms: ImportedCredential.Terms?
    ) throws(PolicyFileError) -> ImportedCredential {
        guard let terms else { return .absent }
        let (hash, salt) = (columns.value(.hash, in: row), columns.value(.salt, in: row))
        let password = try columns.password(in: row)
        if hash.isEmpty {
            try checkUnrounded(password, row.line)
            return try ImportedCredential(password: password, salt: salt, terms, row.line)
        }
        guard password.isEmpty else {
            throw row.line.error("has both a password and a hash", "remove one of the two")
        }
        return try ImportedCredential(hash: hash, salt: salt, terms, row.line)
    }

    /// An empty cell is an error, because the user would otherwise join the default tenant.
    private func tenant(
        _ row: CSVReader.Row, _ columns: UserColumns
    ) throws(PolicyFileError) -> TenantName? {
        guard columns.has(.tenant) else { return nil }
        let text = columns.value(.tenant, in: row)
        guard let named = text.isEmpty ? tenant : TenantName(text) else {
            throw row.line.error(
                "has no valid tenant name",
                text.isEmpty
                    ? "fill it in, or give --tenant"
                    : "use 1 to 64 letters, digits, '-', '_' and '.'")
        }
        guard named == tenant ?? named else {
            throw row.line.error("names another tenant than --tenant", "omit --tenant")
        }
        return named
    }

    /// A spreadsheet saves a long number, such as an IMEI, as 3.56938E+14.
    package static func checkUnrounded(_ text: String, _ line: TextLine) throws(PolicyFileError) {
        guard let (mantissa, exponent) = text.cut(at: "E"), exponent.hasPrefix("+"),
            Int(exponent) != nil, mantissa.first?.isNumber == true,
            mantissa.allSatisfy({ $0.isNumber || $0 == "." || $0 == "," })
        else { return }
        throw line.error(
            "has a number that a spreadsheet has rounded to the form 1.2E+14",
            "format the column as text, enter the values again, and save the file")
    }

    // MARK: Users

    private func user(
        _ login: String, _ credential: ImportedCredential, in named: TenantName? = nil
    ) -> User {
        let given = named ?? tenant
        let parts = given == nil && splitsNames ? TenantName.split(login) : nil
        return User(
            tenant: given ?? parts?.tenant, name: ExactName(parts?.user ?? login),
            credential: credential)
    }

    private mutating func add(_ user: User, _ line: TextLine) throws(PolicyFileError) {
        if let problem = PasswordTable.problem(withUser: user.name.text) {
            throw line.error(problem, "correct or remove the line")
        }
        try line.checkUnquotable(user.name.text)
        guard !["```", "~~~"].contains(where: user.name.text.hasPrefix) else {
            throw line.error("is the fence of a Markdown code block, not a name", "remove the line")
        }
        guard users.count < PasswordTable.usersMax else {
            throw line.error(
                "exceeds the limit of \(PasswordTable.usersMax) users", "divide the file")
        }
        let key = ExactName("\(user.tenant ?? .standard)/\(user.name)")
        if let first = lineNumbers.updateValue(line.number, forKey: key) {
            throw line.error("repeats the user of line \(first)", "remove one of the two")
        }
        if case .plain(let password) = user.credential, SecretFile.hasHiddenCharacter(password) {
            warnings.add(
                line.error(
                    "the password has an outer space or an invisible character",
                    "remove it unless the device sends it too"))
        }
        if user.name.text.unicodeScalars.contains(where: Self.combiningAccents.contains) {
            warnings.add(
                line.error(
                    "the name has an accent as a separate character, as macOS may save it",
                    "type the name again unless the device sends it in that form"))
        }
        users.append(user)
    }
}
