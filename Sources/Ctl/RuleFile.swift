import CommandLines
import JSONCoding
import NodeSetup
import Policy

/// Checks a rule file before it is imported, so that errors name the file and the command's flags.
enum RuleFile {
    static func text(_ bytes: [UInt8], path: String, format: AccessFormat) throws(CtlError)
        -> String
    {
        try CtlError.reading { try ForeignFile.refuse(bytes, path: path) }
        let lines = try CtlError.reading { try TextFile.entries(bytes, path: path) }
        let text = String(decoding: bytes, as: UTF8.self)
        if var error = problem(text, format) {
            error.path = path
            let other: AccessFormat = format == .apus ? .mosquitto : .apus
            if error.remedy.contains("authorisation.format") || problem(text, other) == nil {
                error.remedy = "import it with --format \(other.rawValue)"
            }
            throw CtlError(.usage, "\(error)")
        }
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

    /// The request that restores exported rules, with any denial that has no effect.
    static func restoring(_ body: JSONValue) -> JSONValue {
        let format = body["format"]?.text.flatMap(AccessFormat.init(rawValue:)) ?? .apus
        let rules = StoredRules(tenant: nil, format: format, text: body["text"]?.text ?? "")
        guard let table = try? rules.table(), !MisplacedDenial.all(in: table).isEmpty else {
            return body
        }
        return body.setting("keepIneffective", to: .flag(true))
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
