import CommandLines
import Testing

@Suite struct HelpTests {
    @Test(
        "a line that asks for information prints it, with status 0",
        arguments: [
            ("", "USAGE: tool <subcommand>"),
            ("clients", "  See 'tool help clients <subcommand>'"),
            ("help", "  clients, sessions       Manage clients."),
            ("help clients nosuch", "USAGE: tool clients <subcommand>"),
            ("help sessions list -h", "USAGE: tool clients list"),
            ("help help", "USAGE: tool help [<subcommands> ...]"),
            ("help compare", "[--version <version>] -- <scenario> ..."),
            ("send -h", "  -u, --user <user>\n"),
            ("send -help", "USAGE: tool send"),
            ("send -rh", "USAGE: tool send"),
            ("send --nosuch a b --help", "USAGE: tool send"),
            ("clients ban-all --help", "  --kick/--no-kick        (default: --kick)"),
            ("clients ban-all --help", "  <kind>                  (values: client, user)"),
            ("send --version", "1.2\n"),
            ("send --experimental-dump-help", #""completionKind" : {"#),
            ("--generate-completion-script bash", "'tool send -q' | 'tool send --qos') values="),
            ("--generate-completion-script=fish", #"'tool send' -eq 0" -F"#),
            ("--generate-completion-script", #"':client-id: '"#),
        ])
    func information(line: String, text: String) {
        let outcome = SampleProgram.run(line, terminal: UserTerminal(shell: "zsh"))
        #expect(outcome.output.contains(text))
        #expect(outcome.status == 0 && outcome.errors.isEmpty)
    }

    @Test(
        "a hidden command is not listed",
        arguments: ["--help", "nosuch", "--generate-completion-script bash"])
    func hiddenCommand(line: String) {
        let outcome = SampleProgram.run(line)
        #expect(!(outcome.output + outcome.errors).contains("compare"))
    }

    @Test("help has sections and two columns, and fits the terminal")
    func layout() {
        let outcome = SampleProgram.run("clients list --help", terminal: UserTerminal(columns: 44))
        #expect(
            outcome.output == """
                OVERVIEW: List clients.

                Each row is a client.

                USAGE: tool clients list [<client-id>] [--tenant <tenant>] [--online] [--offline] \
                [--limit <limit>]

                ARGUMENTS:
                  <client-id>             The client's
                                          prefix.

                PAGING:
                  --limit <limit>         The most rows.
                                          (default: 10)

                OPTIONS:
                  --tenant <tenant>
                  --online/--offline      Only these.
                  --version               Show the version.
                  -h, --help              Show help
                                          information.


                """)
    }
}
