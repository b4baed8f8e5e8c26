import Policy

/// Renders the options as text: the effective configuration, and the reference page.
package enum ConfigurationPages {
    /// The options whose default gives more access if a file names it: a login service is trusted
    /// with prefixes, and anonymous clients are admitted although the cluster requires logins.
    private static let widerIfExplicit: Set = [
        "tenancy.fromUsername", "authentication.order", "authentication.anonymous",
    ]

    /// Returns the output of `--print-config`: YAML that is a valid configuration file, annotated
    /// with the origin of each value. The parts of values that may be secrets are hidden.
    package static func render(_ outcome: ConfigurationDecoder.Outcome) -> String {
        let configuration = outcome.configuration
        var lines: [String] = []
        var groups: [String] = []
        for row in OptionTable.rows {
            let parts = row.name.split(separator: ".").map(String.init)
            let open = zip(groups, parts.dropLast()).prefix { $0 == $1 }.count
            groups = parts.dropLast()
            for depth in open..<groups.count {
                lines.append(String(repeating: "  ", count: depth) + groups[depth] + ":")
            }
            let indent = String(repeating: "  ", count: groups.count)
            let isComment = widerIfExplicit.contains(row.name) && outcome.origins[row.name] == nil
            lines.append(
                line(
                    indent + (isComment ? "# " : "") + (parts.last ?? ""), row.shown(configuration),
                    outcome.origins[row.name]))
        }
        lines.append("listeners:")
        for listener in configuration.listeners {
            lines.append("  \(listener.name):")
            for row in OptionTable.listenerRows {
                let origin = outcome.origins["listeners.\(listener.name).\(row.name)"]
                lines.append(line("    " + row.name, row.read(listener), origin))
            }
        }
        lines += settings("tenantDefaults", configuration.tenancy.defaults, "", outcome.origins)
        if !configuration.tenancy.tenants.isEmpty { lines.append("tenants:") }
        for (name, overrides) in configuration.tenancy.tenants.sorted(by: { $0.key < $1.key }) {
            lines += settings(name.text, overrides, "tenants.", outcome.origins)
        }
        return lines.map { $0 + "\n" }.joined()
    }

    private static func line(_ name: String, _ value: OptionLeaf, _ mark: OptionOrigin?) -> String {
        let start = "\(name): \(value.text)"
        let padding = String(repeating: " ", count: max(1, 44 - start.utf8.count))
        return start + padding + "# " + (mark ?? .builtIn).text
    }

    private static func settings(
        _ name: String, _ overrides: TenantOverrides, _ prefix: String,
        _ origins: [String: OptionOrigin]
    ) -> [String] {
        let indent = prefix.isEmpty ? "" : "  "
        if overrides.isEmpty { return prefix.isEmpty ? [] : ["\(indent)\(name): {}"] }
        return ["\(indent)\(name):"]
            + overrides.listing.map { row, value in
                line(
                    indent + "  " + row.name, .scalar(row.text(value)),
                    origins["\(prefix)\(name).\(row.name)"])
            }
    }

    /// Returns the options whose values differ between two configurations, and when each change
    /// takes effect.
    package static func changes(
        from old: Configuration, to new: Configuration
    ) -> [(name: String, change: OptionChange)] {
        var found = OptionTable.rows.filter { $0.read(old) != $0.read(new) }
            .map { (name: $0.name, change: $0.change) }
        let names = Set(old.listeners.map(\.name)).union(new.listeners.map(\.name))
        for name in names.sorted() {
            guard let before = old.listeners.first(where: { $0.name == name }),
                let after = new.listeners.first(where: { $0.name == name })
            else {
                found.append((name: "listeners.\(name)", change: .restart))
                continue
            }
            found += OptionTable.listenerRows.filter { $0.read(before) != $0.read(after) }
                .map { (name: "listeners.\(name).\($0.name)", change: $0.change) }
        }
        if old.tenancy.defaults != new.tenancy.defaults {
            found.append((name: "tenantDefaults", change: .reload))
        }
        if old.tenancy.tenants != new.tenancy.tenants {
            found.append((name: "tenants", change: .reload))
        }
        return found
    }

    /// The reference page, in Markdown; a test compares it with the file in Docs.
    package static var reference: String {
        let standard = Configuration()
        let listener = ListenerConfiguration(name: "tcp", kind: .tcp)
        return """
            # Configuration

            <!-- Generated from the option and setting tables; do not edit. -->

            Apus reads one YAML file, given with `--config`. `apus check FILE` validates it and
            reports each error with its line and a suggestion.

            Environment variables override the file. Their names are `APUS_` followed by the
            option's name, with `__` between levels (`APUS_LISTENERS__TCP=127.0.0.1:1883`,
            `APUS_DATA_DIRECTORY=/var/lib/apus`). `--set NAME=VALUE` overrides both. Sizes take the
            units `KiB`, `MiB`, `GiB`, `KB`, `MB` and `GB`. Durations take `ms`, `s`, `m`, `h` and
            `d`. Options marked "reload" take effect on SIGHUP; the others need a restart. Paths are
            relative to the working directory.

            An unknown variable is an error if its name has `__` or resembles an option. Other
            unknown variables, such as the `APUS_PORT` of Kubernetes, get a warning.

            In a variable, a tenant's name keeps its case (`APUS_TENANTS__Acme__MaximumQoS`), unless
            it has capitals only, which stand for lowercase.

            `apus serve --print-config` prints the effective options. It shows only the scheme, host
            and port of a URL, and `<hidden>` in place of the rest.

            An empty value is an error, so that an unset template variable cannot disable anything.
            To unset an option that an earlier source sets, write `""` including the quotes, or `[]`
            for a list. Write a list as `[a, b]`. Environment variables and `--set` also accept
            `a,b`.

            ## Options

            The [options for tuning](#options-for-tuning) are at the end of this page.

            \(table(OptionTable.rows, standard, forTuning: false))
            ## Listeners

            These options go under `listeners.NAME`. If the name is also a kind, an address is
            enough: `listeners: {tcp: "0.0.0.0:1883"}`. The value `off` disables a listener. If no
            MQTT listener is configured, `tcp`, `ws` and `http` listen on loopback in addition to
            the configured listeners. Otherwise only the configured listeners start, so add `http`
            for the web console, `apus ctl` and health checks.

            \(table(OptionTable.listenerRows, listener, forTuning: false))
            ## Settings of tenants

            Put settings under `tenantDefaults` for all tenants, or under `tenants.NAME` for one.
            SIGHUP reloads them while clients stay connected. A tenant without settings (`acme: {}`)
            counts as configured and uses the defaults.

            \(SettingTable.reference)
            ## Options for tuning

            The defaults of these options suit most nodes. Measure before you change one.

            \(table(OptionTable.rows, standard, forTuning: true))
            These go under `listeners.NAME`:

            \(table(OptionTable.listenerRows, listener, forTuning: true))
            """
    }

    private static func table<Root>(
        _ rows: [OptionRow<Root>], _ root: Root, forTuning: Bool
    ) -> String {
        var page =
            "| Option | Default | Valid values | Applied on | Description "
            + "|\n|---|---|---|---|---|\n"
        for row in rows where OptionTable.tuningNames.contains(row.name) == forTuning {
            let value = row.read(root)
            let text = row.conditionalDefault ?? (value.isEmpty ? "" : "`\(value.text)`")
            let valid = row.valid.replacing(OptionTable.sizeUnits, with: "")
                .replacing(OptionTable.durationUnits, with: "")
            page += "| `\(row.name)` | \(text) | \(valid) | \(row.change.rawValue) "
            page += "| \(row.reason) |\n"
        }
        return page
    }
}
