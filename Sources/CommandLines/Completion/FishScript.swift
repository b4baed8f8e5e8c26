/// The completion script for fish.
struct FishScript {
    let tree: CompletionTree

    /// Begins the names of functions and variables. The latter must not contain a hyphen.
    private var prefix: String { "__" + tree.program.map { $0 == "-" ? "_" : $0 } }

    var text: String {
        let name = tree.program
        return """
            # Completion of \(name) for fish.

            # Prints the command $argv[1] and its options with a value. Fails if there is none.
            function \(prefix)_command
                switch $argv[1]
            \(tree.commands.map(commandCase).joined(separator: "\n"))
                    case '*'
                        return 1
                end
            end

            \(functions)

            complete -c \(name) -f
            \(tree.commands.flatMap(rules).joined(separator: "\n"))
            """
    }

    private var functions: String {
        """
        # Prints the command that the words name, and the number of its arguments among them.
        function \(prefix)_place
            set -l command (\(prefix)_command \(tree.program))
            set -l position 0
            set -l state any
            for word in $argv[2..]
                if test $state = value
                    set state any
                else if test $state = any; and string match -qr -- '^-[^0-9]' $word
                    contains -- $word $command[2..]; and set state value
                    contains -- $word --; and set state ended
                else if test $position = 0
                    and set -l child (\(prefix)_command "$command[1] $word")
                    set command $child
                else
                    set position (math $position + 1)
                end
            end
            printf '%s\\n' $command[1] $position
        end

        # Tests the command, and optionally the position: \(prefix)_at COMMAND [-eq|-ge NUMBER].
        # Every rule calls this, so the place is computed once for each command line.
        function \(prefix)_at
            set -l words (commandline -opc)
            set -l key (string escape -- $words)
            if test "$key" != "$\(prefix)_key"
                set -g \(prefix)_key $key
                set -g \(prefix)_found (\(prefix)_place $words)
            end
            test $\(prefix)_found[1] = $argv[1]; or return 1
            not set -q argv[2]; or test $\(prefix)_found[2] $argv[2..]
        end
        """
    }

    private func commandCase(_ command: CompletionTree.Command) -> String {
        let lines = [Shell.fish.quoted(command.path.text)] + command.optionsWithValue
        return """
                    case \(command.spellings.map(Shell.fish.quoted).joined(separator: " "))
                        printf '%s\\n' \(lines.joined(separator: " "))
            """
    }

    private func rules(_ command: CompletionTree.Command) -> [String] {
        func rule(_ position: String, _ words: [String]) -> String {
            let condition = "\"\(prefix)_at '\(command.path.text)'\(position)\""
            return (["complete -c", tree.program, "-n", condition] + words).joined(separator: " ")
        }
        let subcommands = command.subcommands.map {
            rule(" -eq 0", ["-a", $0.name, "-d", Shell.fish.quoted($0.configuration.abstract)])
        }
        let options = command.options.map { rule("", words(for: $0)) }
        let positionals = command.positionals.enumerated().compactMap { position, argument in
            argument.completion.map {
                rule(" \(argument.isRepeating ? "-ge" : "-eq") \(position)", [values(for: $0)])
            }
        }
        return subcommands + options + positionals
    }

    private func words(for option: Parameter) -> [String] {
        let names = option.names.map {
            $0.hasPrefix("--") ? "-l \($0.dropFirst(2))" : "-s \($0.dropFirst())"
        }
        let value = option.kind == .option ? ["-r", option.completion.map(values) ?? "-f"] : []
        return names + value + ["-d", Shell.fish.quoted(option.help.abstract)]
    }

    private func values(for completion: CompletionKind) -> String {
        switch completion {
        case .anyFile: "-F"
        case .directory: "-f -a '(__fish_complete_directories)'"
        case .list(let values): "-f -k -a " + Shell.fish.quoted(values)
        }
    }
}
