import Base
import NodeSetup
import Policy
import TestKit
import Testing

@Suite("Password files")
struct PasswordTests {
    static let salt = Array("0123456789abcdef".utf8)

    @Test(
        "an entry of every algorithm round-trips through its text form",
        arguments: PasswordEntry.Algorithm.allCases)
    func roundTrip(algorithm: PasswordEntry.Algorithm) throws {
        let entry = try #require(
            PasswordEntry.make(algorithm, password: Array("secret".utf8), salt: Self.salt))
        #expect(PasswordEntry(text: entry.text) == entry)
        #expect(entry.verify(Array("secret".utf8)))
        #expect(!entry.verify(Array("Secret".utf8)))
        #expect(!entry.verify([]))
    }

    @Test("an entry that mosquitto_passwd of Debian 12 wrote is read")
    func mosquittoEntry() throws {
        let text =
            "$7$101$sg4FIDki8nfEe+qI$2gyO12ivAxk2n8rytCHt3zbi3vqdIyG9ovFNnE786DeHaLtoKveoGXjWpehAAG"
            + "w2fKmQKXrtX3TVYDSPNzWxuA=="
        let entry = try #require(PasswordEntry(text: text))
        #expect(entry.verify(Array("secret".utf8)))
        #expect(!entry.verify(Array("secre".utf8)))
        #expect(entry.text == text)
    }

    @Test(
        "a file written by the installed mosquitto_passwd is read",
        .enabled(if: FileBytes.exists("/usr/bin/mosquitto_passwd"), "needs mosquitto_passwd"))
    func mosquittoFile() throws {
        let directory = try TemporaryDirectory("passwords")
        let path = directory.file("passwd")
        let tool = try ChildProcess(
            path: "/usr/bin/mosquitto_passwd", arguments: ["-b", "-c", path, "bob", "päss word"])
        #expect(tool.waitForExit() == 0)
        let table = try PolicyFiles.passwords(path)
        #expect(table.entries["bob"]?.verify(Array("päss word".utf8)) == true)
    }

    @Test(
        "malformed entries are refused",
        arguments: [
            "", "secret", "$", "$$$$", "$1$a$b$c", "$scrypt$ln=14,r=8$c2FsdA$AAAA",
            "$scrypt$ln=40,r=8,p=1$c2FsdA$AAAAAAAAAAAAAAAAAAAAAA",
            "$scrypt$r=8,ln=14,p=1$c2FsdA$AAAAAAAAAAAAAAAAAAAAAA",
            "$7$0$c2FsdA==$AAAAAAAAAAAAAAAAAAAAAA==", "$7$-1$c2FsdA==$AAAAAAAAAAAAAAAAAAAAAA==",
            "$7$101$c2FsdA==$", "$7$101$!!!!$AAAAAAAAAAAAAAAAAAAAAA==",
            "$7$99999999999$c2FsdA==$AAAAAAAAAAAAAAAAAAAAAA==", "$7$101$c2FsdA==$QUJD",
            "$scram-sha-256$1$c2FsdA$AAAA$AAAA", "$6$LBLzfc947h2t3zxZ$LeAPwyLO7eLAy9",
        ])
    func refusesEntry(text: String) {
        #expect(PasswordEntry(text: text) == nil)
    }

    /// Each row has the file contents, the expected line number and a part of the error message.
    static let broken: [(text: String, line: Int?, words: String)] = [
        ("alice\n", 1, "has no 'user:'"), (":$7$", 1, "has no 'user:'"),
        ("# ok\nalice:plain\n", 2, "no hashed password"),
        ("alice:$6$LBLzfc947h2t3zxZ$LeAPwyLO7eLAy9/L84rZ5+MP\n", 1, "unknown form"),
        ("alice:$9$x$y$z\n", 1, "unknown form"),
        ("alice:\(valid)\nalice:\(valid)\n", 2, "second entry"),
    ]
    static let valid = "$7$1$c2FsdA==$AAAAAAAAAAAAAAAAAAAAAA=="

    @Test(
        "the error for an invalid file names the line, the fault and the remedy",
        arguments: Self.broken)
    func brokenFile(text: String, line: Int?, words: String) throws {
        let error = #expect(throws: PolicyFileError.self) {
            try PasswordTable(Array(text.utf8), path: "etc/passwd")
        }
        #expect(error?.line == line)
        let message = error?.description ?? ""
        #expect(message.hasPrefix("etc/passwd"))
        #expect(message.contains(words))
        #expect(message.contains("; "))
    }

    @Test("invalid UTF-8 is refused, and CRLF line endings are accepted")
    func lines() throws {
        #expect(throws: PolicyFileError.self) { try PasswordTable([0xFF, 0x3A], path: "p") }
        let table = try PasswordTable(Array("a:\(Self.valid)\r\nt/b:\(Self.valid)".utf8), path: "p")
        #expect(Set(table.entries.keys) == ["a", "t/b"])
    }

    @Test("the error for a missing file includes the system's error message")
    func missing() {
        let error = #expect(throws: PolicyFileError.self) {
            try PolicyFiles.passwords("/nonexistent/passwd")
        }
        #expect(error?.description.contains("No such file") == true)
    }

    private static func edit(
        _ text: String, user: String, entry: PasswordEntry?
    ) throws -> (text: String, existed: Bool) {
        let edited = try PasswordTable.edit(Array(text.utf8), path: "p", user: user, entry: entry)
        return (String(decoding: edited.bytes, as: UTF8.self), edited.existed)
    }

    @Test("a user name may contain colons, and an error never quotes what follows one")
    func colons() throws {
        let (plug, entry) = ("02:00:5e:10:00:01", try #require(PasswordEntry(text: Self.valid)))
        #expect(PasswordTable.problem(withUser: plug) == nil)
        let text = try Self.edit("02:\(Self.valid)\n", user: plug, entry: entry).text
        let names = try PasswordTable(Array(text.utf8), path: "p").entries.keys.map(\.text)
        #expect(names.sorted() == ["02", plug])
        #expect(try Self.edit(text, user: "02", entry: nil).text == "\(plug):\(Self.valid)\n")
        let error = #expect(throws: PolicyFileError.self) {
            try PasswordTable(Array("ann:hunter2:$x".utf8), path: "p")
        }
        #expect(error?.problem == "has no hashed password")
    }

    @Test("editing finds a user after a byte order mark or indentation, and in UTF-16")
    func editPadded() throws {
        let start = "\u{FEFF}alice:old\r  bob :old\r"
        #expect(try Self.edit(start, user: "alice", entry: nil).text == "\u{FEFF}  bob :old\r")
        #expect(try Self.edit(start, user: "bob", entry: nil).text == "\u{FEFF}alice:old\r")
        let wide: [UInt8] = [0xFF, 0xFE] + "a:x\nb:y\n".utf8.flatMap { [$0, 0] }
        let edited = try PasswordTable.edit(wide, path: "p", user: "a", entry: nil)
        #expect(edited.bytes == Array("b:y\n".utf8))
    }

    @Test("editing sets, replaces and removes a user and keeps the rest")
    func edit() throws {
        let entry = try #require(PasswordEntry(text: Self.valid))
        let start = "# users\nalice:old\n"
        let added = try Self.edit(start, user: "bob", entry: entry)
        #expect(added.text == "# users\nalice:old\nbob:\(Self.valid)\n")
        #expect(!added.existed)
        let changed = try Self.edit(added.text, user: "alice", entry: entry)
        #expect(changed.text == "# users\nalice:\(Self.valid)\nbob:\(Self.valid)\n")
        #expect(changed.existed)
        let removed = try Self.edit(changed.text, user: "bob", entry: nil)
        #expect(removed.text == "# users\nalice:\(Self.valid)\n")
        #expect(try !Self.edit(removed.text, user: "bob", entry: nil).existed)
    }

    @Test("editing a CRLF file keeps its other entries and its line endings")
    func editCarriageReturns() throws {
        let entry = try #require(PasswordEntry(text: Self.valid))
        let start = "# users\r\nalice:old\r\ncarol:old\r\n"
        let added = try Self.edit(start, user: "bob", entry: entry)
        #expect(added.text == start + "bob:\(Self.valid)\r\n")
        let changed = try Self.edit(start, user: "alice", entry: entry)
        #expect(changed.text == "# users\r\nalice:\(Self.valid)\r\ncarol:old\r\n")
        let removed = try Self.edit(start, user: "alice", entry: nil)
        #expect(removed.text == "# users\r\ncarol:old\r\n")
        #expect(removed.existed)
    }

    @Test(
        "user names that cannot be stored in a password file are refused",
        arguments: ["", "#x", "a\nb", "a\u{7F}", String(repeating: "x", count: 1_025)])
    func names(user: String) {
        #expect(PasswordTable.problem(withUser: user) != nil)
        #expect(PasswordTable.problem(withUser: "tenant/alice") == nil)
    }
}
