/// An option with its value as `--print-config` shows it, which is without secrets.
package struct ShownOption: Sendable {
    package let name: String
    package let value: String
    package let isDefault: Bool
    package let description: String
    package let change: OptionChange

    /// The options whose first level is one of `groups`.
    package static func all(in groups: [String], of configuration: Configuration) -> [ShownOption] {
        let standard = Configuration()
        return OptionTable.rows.filter { row in groups.contains { row.name.hasPrefix($0 + ".") } }
            .map { ShownOption($0, configuration, standard) }
    }

    package static func all(of listener: ListenerConfiguration) -> [ShownOption] {
        let standard = ListenerConfiguration(name: listener.name, kind: listener.kind)
        return OptionTable.listenerRows.map { ShownOption($0, listener, standard) }
    }

    private init<Root>(_ row: OptionRow<Root>, _ root: Root, _ standard: Root) {
        name = row.name
        value =
            switch row.shown(root) {
            case .scalar(let text): text
            case .list(let items): items.joined(separator: ", ")
            }
        isDefault = row.read(root) == row.read(standard)
        description = row.conditionalDefault.map { "\(row.reason) Default: \($0)." } ?? row.reason
        change = row.change
    }
}
