import Policy

/// Converts the `mountpoint` of each of EMQX's listeners to an entry of `MountPoints`.
enum EMQXMountPoints {
    /// Returns whether any listener has one.
    static func write(_ root: HOCONValue, to output: inout MigratedFiles) throws -> Bool {
        var entries: [String] = []
        for listener in EMQXListener.all(in: root) {
            guard let value = listener.section["mountpoint"], value.text != "" else { continue }
            entries.append(try entry(value, listener: listener.name))
            output.note(
                value.line.error(
                    "the mount point applies to the listener with the name '\(listener.name)' in "
                        + "Apus", "give the listener that name, or its clients get no prefix"))
        }
        guard !entries.isEmpty else { return false }
        output.set("tenantDefaults.MountPoints", entries.joined(separator: ",").quotedForJSON)
        return true
    }

    private static func entry(_ value: HOCONValue, listener: String) throws -> String {
        let prefix = (value.text ?? "").replacing("%", with: "%%")
            .replacing("${clientid}", with: "%c").replacing("${username}", with: "%u")
        let entry = "\(prefix) listener=\(listener)"
        guard !prefix.contains(" "), MountRule.list(entry)?.count == 1 else {
            throw value.line.error(
                "mountpoint cannot be converted",
                "it must end in /, and can have only the placeholders ${clientid} and ${username}")
        }
        return entry
    }
}
