import Base
import Policy

/// The readers of rule, ban, password and API key files.
///
/// For every input: the reader returns or throws, an error is one line that names a line of the
/// file, and saving the file with a byte order mark, CRLF and padding does not change the result.
enum OperatorFileFuzzing {
    static var targets: [FuzzTarget] {
        [
            target("rules", "rule files", rules) { bytes throws(PolicyFileError) in
                exercise(try AccessFileDecoder.decode(bytes, path: "file"))
            },
            target("mosquitto-acl", "mosquitto ACL files", acl) { bytes throws(PolicyFileError) in
                exercise(try MosquittoAccessDecoder.decode(bytes, path: "file"))
            },
            target("bans", "ban files", bans) { bytes throws(PolicyFileError) in
                try BanFileDecoder.decode(bytes, path: "file")
            },
            target("passwords", "password files", passwords) { bytes throws(PolicyFileError) in
                try PasswordTable(bytes, path: "file")
            },
            target("api-keys", "API key files", keys) { bytes throws(PolicyFileError) in
                try APIKeyTable(bytes, path: "file")
            },
        ]
    }

    private static let rules = [
        "# rules\ndefault deny\nallow publish,subscribe devices/%c/# %t/%u/+\n",
        "default allow\r\ndeny subscribe \"a \\\"b/#\" user=acme/bob,\"\" qos=0,1\r\n",
        "\u{FEFF}default deny\nallow publish\u{A0}100%%/é retain=no network=10.0.0.0/8,::1\n",
        "deny connect client=test-* tenant=acme\nallow subscribe $SYS/# user/x\ndefault deny",
    ]
    private static let acl = [
        "topic read $SYS/#\nuser site/dev\ntopic a/+\ntopic deny a/b c\n",
        "# acl\r\npattern write %c/100%/%u/#\r\npattern deny %u/é\r\ntopic read $share/g/#\r\n",
    ]
    private static let bans = [
        "client \"my sensor\" tenant=acme\nuser acme/bob until=2026-12-31T12:00:00Z\n",
        "\u{FEFF}# bans\r\naddress 203.0.113.9 until=2027-01-01\u{A0}\r\nnetwork 2001:db8::/32\r\n",
    ]
    private static let passwords: [String] = {
        let short = "c2FsdHNhbHRzYWx0c2FsdA"
        let (key, long) = (String(repeating: "A", count: 43), String(repeating: "A", count: 86))
        return [
            "a:$scrypt$ln=14,r=8,p=1$\(short)$\(key)\n# b\n", "t/c:$6$\(short)==$\(long)==\r\n",
            "\u{FEFF} d:$7$101$\(short)==$\(long)== \n", "é:$pbkdf2-sha512$i=9$\(short)$\(long)\n",
            "f:$argon2id$v=19$m=47104,t=1,p=1$\(short)$\(key)\n",
            "g:$scram-sha-256$4096$\(short)$\(key)$\(key)\n",
            "h:$secret-sha256$\(key)\ni:$salted$sha256$prefix$\(short)$\(key)\n",
            "j:$2b$10$\(short)\(key.prefix(31))\n",
        ]
    }()
    private static let keys = [
        "# keys\nops:sha256:" + String(repeating: "0f", count: 32) + "\n",
        "\u{FEFF}ci.1:sha256:" + String(repeating: "A9", count: 32) + " \r\n",
    ]

    private static func target<Table: Equatable & Sendable>(
        _ name: String, _ what: String, _ corpus: [String],
        _ read: @escaping @Sendable ([UInt8]) throws(PolicyFileError) -> Table
    ) -> FuzzTarget {
        FuzzTarget(name: name, what: what, corpus: corpus.map { Array($0.utf8) }) { input, _ in
            let table: Table
            do throws(PolicyFileError) {
                table = try read(input)
            } catch {
                return problem(with: error, for: input)
            }
            return (try? read(savedOnWindows(input))) == table
                ? nil : "a byte order mark, CRLF or padding changes the result"
        }
    }

    private static func problem(with error: PolicyFileError, for input: [UInt8]) -> String? {
        if error.description.utf8.contains(where: { $0 < 0x20 }) {
            return "the error contains a control character"
        }
        let lineCount = input.count { $0 == 0x0A || $0 == 0x0D } + 1
        return (1...lineCount).contains(error.line ?? 1) ? nil : "the error names no existing line"
    }

    private static func savedOnWindows(_ input: [UInt8]) -> [UInt8] {
        var output = Array("\u{FEFF}\t".utf8)
        for (index, byte) in input.enumerated() {
            let isBareLineFeed = byte == 0x0A && (index == 0 || input[index - 1] != 0x0D)
            if isBareLineFeed { output += Array("\u{A0} \r\n".utf8) } else { output.append(byte) }
        }
        return output
    }

    /// Evaluates the rules too: the matcher reads their bytes without bounds checks.
    private static func exercise(_ table: AccessTable) -> AccessTable {
        for (clientID, user) in [("c", "site/dev"), ("a/#", ""), ("$SYS", "+")] {
            let client = ClientIdentity(
                Principal(tenant: .standard, user: user), clientID: clientID, peerAddress: "::1")
            let permissions = table.compile(table.numbers(for: client))
            for topic in ["devices/c/t", "a", "/", "$SYS/x"] {
                _ = permissions.judge(.publish(topic: topic, qos: 1, retain: true), of: client)
                _ = permissions.judge(.subscribe(filter: topic + "/#", qos: 1), of: client)
            }
        }
        return table
    }
}
