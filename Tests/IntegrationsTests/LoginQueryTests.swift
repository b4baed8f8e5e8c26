import NodeSetup
import Testing

@Suite("The queries and options of authentication.postgres")
struct LoginQueryTests {
    @Test("placeholders become parameters, comments go, and quoted text stays")
    func statement() throws {
        let quoted = #"'it''s;', E'\'--', "a)", $x$ ' $1 $x$, a$1"#
        let query = try LoginQuery(
            "-- ${tenant}'s\nSELECT \(quoted)/* /* ' */ */WHERE${username}=${username}; -- end")
        #expect(query.parameters == [.username, .username])
        #expect(
            query.statement(rowsMax: 2)
                == "SELECT * FROM (SELECT \(quoted) WHERE($1)=($2)) AS apus_login LIMIT 2")
    }

    @Test(
        "a mistake is reported with its option",
        arguments: [
            ("query", "SELECT '${username}'", "has ${username} in quotes"),
            ("query", "SELECT $$ ${clientid} $$", "has ${clientid} in quotes"),
            ("query", "SELECT ${password}", "has the unknown placeholder"),
            ("query", "SELECT ${username", "has the unknown placeholder"),
            ("query", "SELECT $1", "has a numbered parameter"),
            ("query", "SELECT ${username}; SELECT 1", "has several statements"),
            ("query", "SELECT ${username}) a, (SELECT 1", "has unbalanced"),
            ("query", "SELECT 'a", "has a quote"), ("query", "DELETE FROM a", "must be a SELECT"),
            ("query", "SELECT '%u' -- ${username}", "must use"),
            ("rulesQuery", "SELECT ${username}", "uses ${username}"),
            ("tenant", "acme", "cannot be combined"), ("serverName", "db", "needs 'tls: true'"),
        ])
    func mistake(name: String, value: String, problem: String) {
        func map(_ members: [String: OptionValue]) -> OptionValue {
            .map(members.map { OptionEntry(name: $0, mark: .builtIn, value: $1) }, .builtIn)
        }
        var options = [
            "address": "localhost", "database": "iot", "user": "apus",
            "query": "SELECT f(${tenant}, ${clientid})",
        ]
        options[name] = value
        let group = map(options.mapValues { .scalar($0, .builtIn) })
        let authentication = map(["order": .list(["postgres"], .builtIn), "postgres": group])
        let errors = ConfigurationDecoder.decode([map(["authentication": authentication])]).errors
        let expected = "authentication.postgres.\(name): \(problem)"
        #expect(errors.map { $0.problem.hasPrefix(expected) } == [true], "\(errors)")
    }
}
