import CommandLines
import Testing

@Suite struct ParserTests {
    @Test(
        "a valid line gives its command these values",
        arguments: [
            ("clients list", "nil nil nil 10"),
            ("sessions list a --tenant=b=c --limit 010", "a b=c nil 10"),
            ("clients list --tenant '' --offline --offline", "nil  offline 10"),
            ("clients list --limit 1 --limit=2", "nil nil nil 2"),
            ("clients list --online=", "nil nil online 10"),
            ("--tenant clients --online clients --limit=1 list", "nil clients online 1"),
            ("--tenant a clients --tenant b list --tenant c", "nil c nil 10"),
            ("clients ban-all user", #"user ["all"] 60 true"#),
            ("clients ban-all user a --for 1m30s b -- -c", #"user ["a", "b", "-c"] 90 true"#),
            ("clients ban-all user a --kick --no-kick", #"user ["a"] 60 false"#),
            ("clients ban-all client -- -xYh3k", #"client ["-xYh3k"] 60 true"#),
            ("send -", "- nil 0 [] false false"),
            ("send help", "help nil 0 [] false false"),
            ("send -- --help", "--help nil 0 [] false false"),
            ("send -- --", "-- nil 0 [] false false"),
            ("send -.5", "-.5 nil 0 [] false false"),
            ("send -5", "-5 nil 0 [] false false"),
            ("send -1.5h -u -2", "-1.5h -2 0 [] false false"),
            ("send m -rS -q=1", "m nil 1 [] true true"),
            ("send -ru bob m", "m bob 0 [] true false"),
            ("send -uqS bob 2 m", "m bob 2 [] false true"),
            ("send -u= m", "m  0 [] false false"),
            ("send --property a,b m --property=--c", #"m nil 0 ["a,b", "--c"] false false"#),
            ("compare f --version 5 -- pair --help", #"f 5 ["pair", "--help"]"#),
            ("compare -- pair", #"nil 4 ["pair"]"#),
        ])
    func validLine(line: String, values: String) {
        let outcome = SampleProgram.run(line)
        #expect(outcome.output == values + "\n")
        #expect(outcome.status == 0 && outcome.errors.isEmpty)
    }

    @Test(
        "an invalid line gives status 64 and says why",
        arguments: [
            ("clients ban-all client -xYh3k", "Put '--' before"),
            ("send m -rZ", "Unknown option '-rZ'"),
            ("send m ---", "Unknown option '---'"),
            ("clients list --tenant= a", "Missing value for '--tenant <tenant>'"),
            ("clients --tenant= list a", "Missing value for '--tenant <tenant>'"),
            ("clients list --tenant", "Missing value"),
            ("clients list --tenant --online", "Missing value"),
            ("clients list --tenant --help", "Missing value"),
            ("clients list --tenant -- a", "Missing value"),
            ("clients list --limit 5x", "Invalid value '5x' for '--limit <limit>'"),
            ("clients list --limit -1", "--limit must be positive"),
            ("clients list --limit 100", "at most 99 rows"),
            ("clients list --online --offline", "only one of '--online', '--offline'"),
            ("clients ban-all nosuch", "Use one of 'client', 'user'"),
            ("send m -q 256", "Invalid value '256'"),
            ("send m --retain=false", "'--retain' takes no value"),
            ("send", "Missing argument '<message>'"),
            ("send a b c", "Unexpected arguments 'b', 'c'"),
            ("fail", "Missing argument '--status <status>'"),
            ("compare f pair", "Missing argument '-- <scenario> ...'"),
            ("--retain clients list", "Unknown option '--retain'"),
            ("-- send m", "Unexpected arguments 'send', 'm'"),
            ("clients --online", "'tool clients' needs a command"),
            ("client list", "Did you mean 'tool clients list'?"),
            ("who", "Did you mean 'tool clients list'?"),
            ("clients list --ofline", "Did you mean '--offline'?"),
            ("send m --ret", "Did you mean '--retain'?"),
            ("send m retain", "Did you mean '--retain'?"),
            ("fail --status 64", "too late\nUsage: tool fail --status <status>"),
            ("--generate-completion-script nosuch", "one of bash, zsh, fish"),
            ("--generate-completion-script", "one of bash, zsh, fish"),
        ])
    func invalidLine(line: String, reason: String) {
        let outcome = SampleProgram.run(line)
        #expect(outcome.errors.contains(reason))
        #expect(outcome.status == 64 && outcome.output.isEmpty)
    }

    @Test(
        "a password among the arguments is not repeated",
        arguments: ["hunter2", "--password=hunter2", "-p hunter2", "-hunter2"])
    func password(words: String) {
        let outcome = SampleProgram.run("login bob " + words)
        #expect(outcome.errors.contains("standard input") && !outcome.errors.contains("hunter2"))
        #expect(outcome.status == 64)
    }

    @Test(
        "the end of a command decides the status",
        arguments: [
            ("login bob", 0, ""), ("fail --status 3", 3, ""),
            ("fail --status 1", 1, "Error: DiskFull()\n"),
        ])
    func status(line: String, status: Int, errors: String) {
        let outcome = SampleProgram.run(line)
        #expect(outcome.status == status && outcome.errors == errors && outcome.output.isEmpty)
    }
}
