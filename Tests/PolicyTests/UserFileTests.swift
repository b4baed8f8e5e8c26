import Base
import NodeSetup
import Policy
import Testing

@Suite("Imported users and generated secrets")
struct UserFileTests {
    /// The bcrypt hash of the password `U*U`.
    static let bcrypt = "$2a$05$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW"

    private func read(_ text: String) throws(PolicyFileError) -> [UserFile.User] {
        try UserFile(Array(text.utf8), path: "f.csv", format: nil, tenant: nil, terms: .init())
            .users
    }

    @Test(
        "CSV is read as spreadsheets write it",
        arguments: [
            "user,password\nt/007,\"p,\"\"w\"\n", "user | password\nt/007 | p,\"w\n",
            "\u{FEFF}sep=;\r\nUser Name;Password;\r\n;;\r\nt/007;p,\"w;\r\n",
            "Our devices\r\rPassword\tTenant ID\tName\tLogin\rp,\"w\tt\t\"a\rb\"\t=\"007\"",
            "user_id;password\n# note\nt/007;p,\"w\n\u{FEFF}user_id;password\n",
        ])
    func spreadsheet(text: String) throws {
        let users = try read(text)
        #expect(users.map(\.name) == ["007"])
        #expect(users.first?.tenant?.text == "t")
        #expect(users.first?.credential == .plain("p,\"w"))
    }

    static let mistakes: [(String, String)] = [
        ("a,hunter2", "no header"), ("PK\u{3}\u{4}", "workbook"),
        ("user,password\na,hunter2,x", ":2: has 3 values"), ("user,password\na", "no password"),
        ("user,password\na,\"hunter2\nb,c", ":2: has an unterminated"),
        ("user,password\na,\"hunter2\"x", "closing quote"), ("user,password\n,hunter2", "empty"),
        ("user,password\na, hunter2", "a space"), ("user,password,Password", "two columns"),
        ("user,password\na,hunter2\n\ndefault/a,x", ":4: repeats the user of line 2"),
        ("user,password,tenant\na,hunter2,", "tenant name"),
        ("user,password,tenant\na,hunter2,North Water", "tenant name"),
        ("user,password\n3.56938E+14,hunter2", "rounded"), ("user,hash\na,hunter2", "unknown form"),
        ("user,password\na,$2b$10$hunter2", "unknown form"),
        ("user,password\na,$apr1$hunter2$0123456789012345678901", "unknown form"),
        ("user,password,salt\na,0f0f,hunter2", "--digest"),
        ("user,password,hash\na,hunter2,x", "both"),
    ]

    @Test("an error names the cause and never the password", arguments: mistakes)
    func mistake(text: String, words: String) {
        let message = #expect(throws: PolicyFileError.self) { try read(text) }?.description ?? ""
        #expect(message.contains(words) && !message.contains("hunter2"), "\(message)")
    }

    @Test("two spellings of a name are two users, and a hash is not taken for a password")
    func spellings() throws {
        let entry = try #require(PasswordEntry(text: Self.bcrypt))
        let users = try read("user,password\nK,\(Self.bcrypt)\n\u{212A},$x\n")
        #expect(users.map(\.credential) == [.hashed(entry), .plain("$x")])
    }

    @Test(
        "a file that is probably not what its author meant gets a warning",
        arguments: [
            ("user,password", "no users"), ("user,password\na,\"b \"", "outer space"),
            ("user,password\na,b\u{A0}c", "invisible"), ("user,password,org\na,b,c", "'org'"),
            ("user,password\njose\u{301},b", "separate character"),
        ])
    func warning(text: String, words: String) throws {
        let file = try UserFile(
            Array(text.utf8), path: "f", format: nil, tenant: nil, terms: .init())
        #expect(file.warnings.messages.joined().contains(words))
    }

    @Test("a plain line with several colons is refused, and CSV holds it")
    func colons() throws {
        let text = Array("backend:first\n02:00:5e:second\n".utf8)
        let error = #expect(throws: PolicyFileError.self) {
            try UserFile(text, path: "f", format: .plain, tenant: nil, terms: .init())
        }
        #expect(error?.line == 2 && error?.remedy.contains("CSV") == true)
        #expect(try read("user,password\n02:00:5e,a:b\n").map(\.name) == ["02:00:5e"])
    }

    @Test("a Markdown fence is not a name", arguments: ["a\nb\n```\n", "user\na\n~~~\n"])
    func fence(text: String) {
        let error = #expect(throws: PolicyFileError.self) {
            try UserFile(names: Array(text.utf8), path: "f", tenant: nil)
        }
        #expect(error?.line == 3 && error?.problem.contains("Markdown") == true)
    }

    @Test("a short password never gets the fast hash")
    func shortSecret() {
        var terms = ImportedCredential.Terms()
        terms.areRandom = true
        #expect(throws: PolicyFileError.self) {
            try UserFile(
                Array("a:short".utf8), path: "f", format: .plain, tenant: nil, terms: terms)
        }
    }

    @Test(
        "the stored text of each new hash verifies only its password",
        arguments: [
            (bcrypt, "U*U"), ("$2b" + String(bcrypt.dropFirst(3)), "U*U"),
            ("$2y" + String(bcrypt.dropFirst(3)), "U*U"),
            ("$secret-sha256$ungWv48Bz+pBQUDeXa4iI7ADYaOWF3qctBD/YfIAFa0", "abc"),
            ("$salted$sha256$prefix$YQ$ungWv48Bz+pBQUDeXa4iI7ADYaOWF3qctBD/YfIAFa0", "bc"),
            ("$salted$sha1$suffix$$qZk+NkcGgWq6PiVxeFDCbJzQ2J0", "abc"),
        ])
    func stored(text: String, password: String) throws {
        let entry = try #require(PasswordEntry(text: text))
        #expect(entry.text == text)
        #expect(entry.verify(Array(password.utf8)))
        #expect(!entry.verify([]) && !entry.verify(Array(password.utf8) + [0, 0x78]))
        #expect(PasswordEntry(text: String(text.dropLast(4))) == nil)
    }

    @Test("a generated secret is accepted without the hash threads")
    func withoutThreads() throws {
        let secret = DeviceSecret { [UInt8](repeating: 7, count: $0) }
        let pool = BlockingPool(threadCount: 1, queueLimit: 1)
        pool.stop()
        let passwords = PasswordAuthenticator(
            try PasswordTable(Array("pump:\(secret.entry.text)".utf8), path: "f"), pool: pool,
            rule: TenantRule(), random: { [UInt8](repeating: 1, count: $0) })
        for password in [secret.text, "wrong"] {
            var request = AuthenticationRequest()
            request.username = "pump"
            request.password = Array(password.utf8)
            let result = passwords.authenticate(request) { _ in }
            let isAccepted = if case .accepted? = result { true } else { false }
            #expect(isAccepted == (password == secret.text))
        }
    }
}
