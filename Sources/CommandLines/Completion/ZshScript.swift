/// The completion script for zsh. It works both as a file in `fpath` and when it is sourced.
struct ZshScript {
    let tree: CompletionTree

    var text: String {
        let name = tree.program
        return """
            #compdef \(name)

            # Describes the command $1. Fails if there is none.
            _\(name)_command() {
                case $1 in
            \(tree.commands.map(commandCase).joined(separator: "\n"))
                *) return 1 ;;
                esac
            }

            _\(name)() {
                local command
                local -a subcommands specs with_value
                local -i index=2 last=1
                _\(name)_command \(name)
                while (( $#subcommands && index < CURRENT )); do
                    if [[ $words[index] != -* ]]; then
                        _\(name)_command "$command $words[index]" || return 1
                        last=index
                    elif (( ${with_value[(Ie)$words[index]]} )); then
                        index+=1
                    fi
                    index+=1
                done
                (( index > CURRENT )) && return 1
                if (( $#subcommands )) && [[ $PREFIX != -* ]]; then
                    _describe command subcommands
                    return
                fi
                shift $(( last - 1 )) words
                (( CURRENT -= last - 1 ))
                _arguments -s -S : $specs
            }

            if [[ $funcstack[1] == _\(name) && $zsh_eval_context[-1] != file ]]; then
                _\(name) "$@"
            else
                compdef _\(name) \(name)
            fi
            """
    }

    private func commandCase(_ command: CompletionTree.Command) -> String {
        let subcommands = command.subcommands.map { "\($0.name):\($0.configuration.abstract)" }
        let specs = command.options.flatMap(optionSpecs) + command.positionals.map(positionalSpec)
        return """
                \(command.spellings.map(Shell.zsh.quoted).joined(separator: " | ")))
                    command=\(Shell.zsh.quoted(command.path.text))
                    subcommands=\(array(subcommands))
                    specs=\(array(specs))
                    with_value=(\(command.optionsWithValue.joined(separator: " "))) ;;
            """
    }

    private func array(_ items: [String]) -> String {
        "(" + items.map { "\n            " + Shell.zsh.quoted($0) }.joined() + ")"
    }

    /// In the syntax of `_arguments`: `*--set=[description]:placeholder:action`.
    private func optionSpecs(_ option: Parameter) -> [String] {
        let takesValue = option.kind == .option
        let description = "[\(escaped(option.help.abstract))]"
        return option.names.map { name in
            (option.isRepeating ? "*" : "") + name + (takesValue && name.hasPrefix("--") ? "=" : "")
                + description + (takesValue ? valueSpec(option) : "")
        }
    }

    private func positionalSpec(_ argument: Parameter) -> String {
        (argument.isRepeating ? "*" : "") + valueSpec(argument)
    }

    private func valueSpec(_ parameter: Parameter) -> String {
        let action =
            switch parameter.completion {
            case .anyFile: "_files"
            case .directory: "_files -/"
            case .list(let values): "(\(values.map(escaped).joined(separator: " ")))"
            case nil: " "
            }
        return ":\(escaped(parameter.valueName)):\(action)"
    }

    private func escaped(_ text: String) -> String {
        text.map { #"\[]:"#.contains($0) ? "\\\($0)" : "\($0)" }.joined()
    }
}
