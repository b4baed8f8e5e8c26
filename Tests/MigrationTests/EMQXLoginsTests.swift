import Migration
import Testing

@Suite struct EMQXLoginsTests {
    private static let server = """
        server = "127.0.0.1:5432", database = mqtt, username: emqx, password = "s3cret" # comment
        query = "SELECT * FROM \\"t\\" WHERE name = ${username}"

        """
    private static let source = "{type = postgresql, \(server)}"

    private func convert(login: String = "", _ rest: String = "") throws -> EMQXLogins {
        let text = "authentication = [{backend = postgresql, \(Self.server)\(login)}]\n" + rest
        return try EMQXLogins(Array(text.utf8), path: "emqx.conf")
    }

    @Test("the options of an authenticator are converted, without its password")
    func options() throws {
        let hash = "password_hash_algorithm"
        let cases = [
            "": #"saltPosition: "prefix""#, "\(hash).name = sha": #"hash: "sha1""#,
            "\(hash) {name = plain}, \(hash).salt_position = disable": #"saltPosition: "none""#,
            "\(hash) {name = pbkdf2, mac_fun = sha, iterations = 1000}": "pbkdf2-sha1",
            #"ssl {enable = true, cacertfile = "/ca.pem"}"#: #"authoritiesFile: "/ca.pem""#,
            "query = \"\"\"~\n  SELECT f(${clientid})~\"\"\"": #""SELECT f(${clientid})""#,
        ]
        for (login, expected) in cases {
            let result = try convert(login: login)
            #expect(result.text.contains(expected))
            #expect(!(result.text + result.warnings.joined()).contains("s3cret"))
        }
    }

    @Test("an action without a rule is allowed only if no source could have denied it")
    func unmatched() throws {
        func text(_ sources: String, _ noMatch: String = "allow") throws -> String {
            try convert("authorization {no_match = \(noMatch), sources = [\(sources)]}").text
        }
        #expect(try text(Self.source + "{type = file, enable = false}").contains("aclDefault"))
        #expect(try !text(Self.source, "deny").contains("aclDefault"))
        #expect(try !text(Self.source + "{type = file}").contains("aclDefault"))
        for result in try [text("{type = file}" + Self.source), text("", "deny"), convert().text] {
            #expect(result.contains("file: rules"))
        }
    }

    @Test("mount points and logins by certificate are converted")
    func fleets() throws {
        let text = """
            mqtt {peer_cert_as_username = cn, peer_cert_as_clientid = cn}
            listeners.ssl.default.mountpoint = "legacy/${username}/"
            """
        let result = try EMQXLogins(Array(text.utf8), path: "emqx.conf")
        #expect(result.text.contains(#""legacy/%u/ listener=tls""#))
        #expect(result.text.contains("certificate"))
        #expect(result.text.contains("  tls:\n    kind: tls\n    userAsClientID: true\n"))
        #expect(result.warnings.joined().contains("--client-is-user"))
    }

    @Test("use_username_as_clientid becomes an option of each enabled listener")
    func userAsClientID() throws {
        let option = "mqtt.use_username_as_clientid = true\n"
        let listeners = "listeners {tcp.a.bind = 1, ws.b.bind = 2, tcp.off.enable = false}"
        let expected = """
            listeners:
              a:
                kind: tcp
                userAsClientID: true
              b:
                kind: ws
                userAsClientID: true

            """
        #expect(try convert(option + listeners).text.hasSuffix(expected))
        #expect(try !convert(listeners).text.contains("userAsClientID"))
        let alone = try EMQXLogins(Array(option.utf8), path: "emqx.conf")
        #expect(alone.text.contains("  tcp:\n    kind: tcp\n    userAsClientID: true\n"))
        #expect(throws: (any Error).self) {
            try convert(option + "zones.a.mqtt.use_username_as_clientid = false")
        }
    }

    @Test(
        "listeners whose names would collide get different names",
        arguments: [
            ("tcp.a.mountpoint = x/, ssl.b.mountpoint = y/", "y/ listener=b,x/ listener=a"),
            ("tcp.a.mountpoint = x/, ssl.a.mountpoint = y/", "y/ listener=tls-a,x/ listener=tcp-a"),
            ("tcp.a.mountpoint = x/, ssl.a.bind = 1", "x/ listener=tcp-a"),
            ("ssl.tcp.mountpoint = x/", "x/ listener=tls-tcp"),
            ("tcp.a.mountpoint = x/, ws.a.bind = 1, ws.tcp-a.bind = 2", "x/ listener=tcp-a-2"),
        ])
    func listenerNames(listeners: String, setting: String) throws {
        let result = try EMQXLogins(Array("listeners {\(listeners)}".utf8), path: "emqx.conf")
        #expect(result.text.contains("MountPoints: \"\(setting)\"\n"))
    }

    @Test("what may restrict access, or cannot be read, is an error")
    func refusals() {
        let logins = [
            "enable = false", "precondition = x", #"query = "SELECT ${password}""#,
            "password_hash_algorithm {name = pbkdf2, mac_fun = md4, iterations = 1}",
        ]
        for login in logins { #expect(throws: (any Error).self) { try convert(login: login) } }
        let others = [
            "mqtt.peer_cert_as_username = cn", "listeners.tcp.a.mountpoint = a",
            "listeners.tcp.a.authentication = [{}]", "authentication.1.enable = false",
            "authentication = [{mechanism = cinfo}, {backend = postgresql, \(Self.server)}]",
            "authorization.sources = [{type = redis}, \(Self.source)]",
            "authorization.sources = [{type = postgresql, \(Self.server) database = other}]",
            #"include "more.conf""#, "a = ${b}", "a = \"b", "a {", "a = [", "}",
            "a = " + String(repeating: "[", count: 100_000),
            String(repeating: "a.", count: 100_000),
        ]
        for other in others { #expect(throws: (any Error).self) { try convert(other) } }
    }
}
