import CommandLines
import NodeSetup
import Policy

/// Checks a rule file before it is imported, so that errors name the file and the command's flags.
enum RuleFile {
    static func text(_ bytes: [UInt8], path: String, format: AccessFormat) throws(CtlError)
        -> String
    {
        try CtlError.reading { try ForeignFile.refuse(bytes, path: path) }
        guard let text = String(validating: bytes, as: UTF8.self) else {
            throw CtlError(.usage, "\(path) is not UTF-8 text (it may be Windows-1252)")
        }
        if var error = problem(text, format) {
            error.path = path
            let other: AccessFormat = format == .apus ? .mosquitto : .apus
            if error.remedy.contains("authorisation.format") || problem(text, other) == nil {
                error.remedy = "import it with --format \(other.rawValue)"
            }
            throw CtlError(.usage, "\(error)")
        }
        let lines = try CtlError.reading { try TextFile.entries(bytes, path: path) }
        // In mosquitto's format, a line `user NAME` is only a heading.
        guard lines.contains(where: { !$0.text.hasPrefix("user") }) else {
            throw CtlError(
                .usage,
                "\(path) has no rules, which would stop all traffic; nothing was changed. To deny "
                    + "everything, import the line 'default deny'; to remove the stored rules, "
                    + "use 'apus ctl rules delete'")
        }
        return text
    }

    private static func problem(_ text: String, _ format: AccessFormat) -> PolicyFileError? {
        do {
            _ = try StoredRules(tenant: nil, format: format, text: text).table()
            return nil
        } catch {
            return error
        }
    }
}

extension AccessFormat: ExpressibleByArgument {}
