import Policy

/// The user names and plain passwords of a CSV file, such as that of `apus ctl users generate`.
package enum LoginFile {
    /// A user of a tenant other than `default` logs in as `tenant/user`.
    package static func logins(_ bytes: [UInt8], path: String) throws(PolicyFileError) -> [(
        user: String, password: String
    )] {
        let lines = TextFile.rawLines(try UserFile.text(bytes, path: path))
        guard let columns = UserColumns.find(in: lines, path: path, needsPassword: true),
            columns.has(.password)
        else {
            throw PolicyFileError(
                path: path, problem: "has no header that names the columns",
                remedy: "begin it with the line user,password")
        }
        try columns.checkUnique()
        var reader = CSVReader(
            lines[columns.header.line.number...], delimiter: columns.delimiter, path: path)
        var logins: [(user: String, password: String)] = []
        while let row = try reader.next() {
            guard try columns.isUser(row) else { continue }
            let tenant = columns.value(.tenant, in: row)
            let user = columns.value(.user, in: row)
            let password = try columns.password(in: row)
            guard !user.isEmpty, !password.isEmpty else {
                throw row.line.error("lacks a user or a password", "give both")
            }
            try UserFile.checkUnrounded(user, row.line)
            logins.append(
                (tenant.isEmpty || tenant == "default" ? user : "\(tenant)/\(user)", password))
        }
        return logins
    }
}
