import Policy

/// Parses options from the environment and the command line. Each variable and each argument is a
/// separate source, so the later of two wins, and `listeners.tls=ADDRESS` can be combined with
/// `listeners.tls.keys=PATH`.
package enum OptionSources {
    /// The prefix of every environment variable's name.
    package static let prefix = "APUS_"

    /// Parses `APUS_…` variables. `__` separates path components (`APUS_LISTENERS__TCP__ADDRESS`).
    /// Case and single underscores are ignored (`APUS_DATA_DIRECTORY`). A misspelt option is an
    /// error. Any other unknown variable causes a warning, because other programs also set
    /// variables: Kubernetes sets `APUS_PORT` for a service called apus.
    package static func environment(
        _ variables: [(name: String, value: String)]
    ) -> (options: [OptionValue], warnings: [OptionError], errors: [OptionError]) {
        var options: [OptionValue] = []
        var warnings: [OptionError] = []
        var errors: [OptionError] = []
        for (name, value) in variables.sorted(by: { $0.name < $1.name })
        where name.hasPrefix(prefix) {
            let mark = OptionOrigin.environment(name: name)
            let option = String(name.dropFirst(prefix.count))
            if let path = path(of: option) {
                options.append(.map([nest(path[...], value, mark)], mark))
            } else if let problem = UnknownVariable(name: option, value: value).problem {
                errors.append(OptionError(mark, problem))
            } else {
                warnings.append(OptionError(mark, "is not a known option and is ignored"))
            }
        }
        return (options, warnings, errors)
    }

    /// Parses the `key=value` arguments of `--set`.
    package static func commandLine(
        _ arguments: [String]
    ) -> (options: [OptionValue], errors: [OptionError]) {
        var options: [OptionValue] = []
        var errors: [OptionError] = []
        for argument in arguments {
            let mark = OptionOrigin.commandLine(argument: argument)
            guard let equals = argument.firstIndex(of: "="), equals != argument.startIndex else {
                errors.append(OptionError(mark, "must be NAME=VALUE"))
                continue
            }
            let path = argument[..<equals].split(separator: ".", omittingEmptySubsequences: false)
            let value = String(argument[argument.index(after: equals)...])
            options.append(.map([nest(path.map(String.init)[...], value, mark)], mark))
        }
        return (options, errors)
    }

    private static func nest(
        _ path: ArraySlice<String>, _ value: String, _ mark: OptionOrigin
    ) -> OptionEntry {
        guard let name = path.first, path.count > 1 else {
            let leaf: OptionValue = value == "\"\"" ? .cleared(mark) : .scalar(value, mark)
            return OptionEntry(name: path.first ?? "", mark: mark, value: leaf)
        }
        return OptionEntry(
            name: name, mark: mark, value: .map([nest(path.dropFirst(), value, mark)], mark))
    }

    /// Returns the option path for a variable name, or nil if it names no option.
    private static func path(of name: String) -> [String]? {
        let all = squash(name)
        if let row = OptionTable.rows.first(where: { squash($0.name) == all }) {
            return row.name.split(separator: ".").map(String.init)
        }
        if all == "fsync" { return ["fsync"] }
        let steps = steps(of: name)
        guard let first = steps.first.map(squash), steps.count >= 2 else { return nil }
        switch (first, steps.count) {
        case ("listeners", 2): return ["listeners", steps[1].lowercased()]
        case ("listeners", 3):
            let option = OptionTable.listenerRows.first { squash($0.name) == squash(steps[2]) }
            return option.map { ["listeners", steps[1].lowercased(), $0.name] }
        case ("tenantdefaults", 2):
            return setting(steps[1]).map { ["tenantDefaults", $0] }
        case ("tenants", 3):
            return setting(steps[2]).map { ["tenants", tenant(steps[1]), $0] }
        default: return nil
        }
    }

    /// Tenant names distinguish case, but variables are usually written in capitals.
    private static func tenant(_ name: String) -> String {
        name == name.uppercased() ? name.lowercased() : name
    }

    private static func setting(_ name: String) -> String? {
        SettingTable.rows.first { squash($0.name) == squash(name) }?.name
    }

    static func squash(_ name: String) -> String {
        String(name.lowercased().filter { $0 != "_" && $0 != "." })
    }

    static func steps(of name: String) -> [String] {
        var steps: [String] = [""]
        var rest = name[...]
        while !rest.isEmpty {
            if rest.hasPrefix("__") {
                steps.append("")
                rest = rest.dropFirst(2)
            } else {
                steps[steps.count - 1].append(rest.removeFirst())
            }
        }
        return steps
    }
}
