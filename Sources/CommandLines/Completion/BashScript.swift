/// The completion script for bash. It needs no function of the package bash-completion.
struct BashScript {
    let tree: CompletionTree

    var text: String {
        let name = tree.program
        return """
            # Completion of \(name) for bash.

            # Describes the command $1. Fails if there is none.
            _\(name)_command() {
                case $1 in
            \(tree.commands.map(commandCase).joined(separator: "\n"))
                *) return 1 ;;
                esac
            }

            # Describes the values for $1: a command, and an option or an argument's position.
            _\(name)_values() {
                case $1 in
            \(tree.commands.flatMap(valueCases).joined(separator: "\n"))
                *) return 1 ;;
                esac
            }

            \(functions)

            complete -F _\(name) \(name)
            """
    }

    private var functions: String {
        #"""
        # Sets `typed` to the words up to the cursor. Joins those that bash has split at = and :.
        _\#(tree.program)_words() {
            local line=${COMP_LINE-} word
            for word in "${COMP_WORDS[@]:0:COMP_CWORD+1}"; do
                if [[ ${#typed[@]} -gt 0 && $word && $line == "$word"* ]]; then
                    typed[-1]+=$word
                else
                    typed+=("$word")
                fi
                line=${line#*"$word"}
            done
        }

        _\#(tree.program)() {
            local command subcommands options with_value action= values=
            local typed=() word option= position=0 ended= prefix=$2
            _\#(tree.program)_words
            _\#(tree.program)_command \#(tree.program)
            for word in "${typed[@]:1:${#typed[@]}-2}"; do
                if [[ $option ]]; then
                    option=
                elif [[ ! $ended && $word == -- ]]; then
                    ended=1
                elif [[ ! $ended && $word == -[!0-9]* ]]; then
                    [[ " $with_value " == *" $word "* ]] && option=$word
                elif [[ $subcommands ]]; then
                    _\#(tree.program)_command "$command $word" || return 0
                else
                    position=$((position + 1))
                fi
            done
            word=${typed[-1]}
            if [[ ! $option && ! $ended && $word == -*=* ]]; then
                option=${word%%=*} word=${word#*=}
            fi
            if [[ $option ]]; then
                _\#(tree.program)_values "$command $option"
            elif [[ ! $ended && $word == -* ]]; then
                values=$options
            elif [[ $subcommands ]]; then
                values=$subcommands
            elif ! _\#(tree.program)_values "$command $position" && [[ ! $ended ]]; then
                values=$options
            fi
            COMPREPLY=()
            if [[ $action ]]; then
                compopt -o filenames 2>/dev/null
                mapfile -t COMPREPLY < <(compgen -A "$action" -- "$prefix")
            elif [[ $word != *[=:]* ]]; then
                mapfile -t COMPREPLY < <(compgen -W "$values" -- "$prefix")
            fi
        }
        """#
    }

    private func commandCase(_ command: CompletionTree.Command) -> String {
        """
            \(command.spellings.map(Shell.bash.quoted).joined(separator: " | ")))
                command=\(Shell.bash.quoted(command.path.text))
                subcommands=\(Shell.bash.quoted(command.subcommands.map(\.name)))
                options=\(Shell.bash.quoted(command.options.flatMap(\.names)))
                with_value=\(Shell.bash.quoted(command.optionsWithValue)) ;;
        """
    }

    private func valueCases(_ command: CompletionTree.Command) -> [String] {
        func key(_ last: String) -> String { Shell.bash.quoted(command.path.words + [last]) }
        let options = command.options.filter { $0.completion != nil }.map {
            ($0.names.map(key).joined(separator: " | "), $0.completion)
        }
        let positionals = command.positionals.enumerated().map {
            ($1.isRepeating ? key("") + "[0-9]*" : key("\($0)"), $1.completion)
        }
        return (options + positionals).map { "    \($0)) \(assignment(for: $1)) ;;" }
    }

    private func assignment(for completion: CompletionKind?) -> String {
        switch completion {
        case .anyFile: "action=file"
        case .directory: "action=directory"
        case .list(let values): "values=" + Shell.bash.quoted(values)
        case nil: "values="
        }
    }
}
