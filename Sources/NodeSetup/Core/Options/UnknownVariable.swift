import Base
import Policy

/// An `APUS_…` variable that names no option. It is either a misspelt option, which must not be
/// ignored, or it belongs to another program.
struct UnknownVariable {
    /// The name without the prefix.
    let name: String
    let value: String

    /// The error for a misspelt option, or nil if the variable may belong to another program.
    var problem: String? {
        if describesService { return nil }
        let candidates = candidates
        let squashed = candidates.map(OptionSources.squash)
        let closest = EditDistance.closest(to: OptionSources.squash(name), in: squashed)
        if let index = closest.flatMap(squashed.firstIndex) {
            return "unknown option; did you mean \(OptionSources.prefix)\(candidates[index])? "
                + "Correct the name, or unset the variable"
        }
        guard OptionSources.steps(of: name).count > 1 else { return nil }
        return "unknown option; correct the name, or unset the variable "
            + "('man apus.yaml' lists the options)"
    }

    /// Whether Kubernetes or a Docker link has set the variable for a service whose name begins
    /// with `apus`. Such a name can resemble an option, as `APUS_CLUSTER_PORT` does.
    private var describesService: Bool {
        let words = name.split(separator: "_")
        if words.last == "PORT", value.cut(at: ":")?.tail.hasPrefix("//") == true { return true }
        return zip(words, words.dropFirst()).contains { word, next in
            word == "ENV" || word == "SERVICE" && ["HOST", "PORT"].contains(next)
                || word == "PORT" && UInt16(next) != nil
        }
    }

    /// The valid names that the variable may stand for, without the prefix.
    private var candidates: [String] {
        let steps = OptionSources.steps(of: name)
        let words = steps.count > 2 ? steps : name.split(separator: "_").map(String.init)
        let settings = SettingTable.rows.map(\.name)
        let fixed =
            OptionTable.rows.map { Self.spelling($0.name) } + ["FSYNC"]
            + settings.map { "TENANT_DEFAULTS__" + $0 }
        guard words.count > 1 else { return fixed }
        // The second word is the name of a listener or a tenant.
        switch EditDistance.closest(to: words[0], in: ["listeners", "tenants"]) {
        case "listeners":
            let listener = "LISTENERS__" + words[1]
            let options = OptionTable.listenerRows.map { listener + "__" + Self.spelling($0.name) }
            return fixed + options + (steps.count > 2 ? [] : [listener])
        case "tenants": return fixed + settings.map { "TENANTS__\(words[1])__\($0)" }
        default: return fixed
        }
    }

    /// Spells `admin.apiKeyFile` as `ADMIN__API_KEY_FILE`.
    private static func spelling(_ option: String) -> String {
        zip(" " + option, option).map { previous, letter -> String in
            if letter == "." { return "__" }
            return (previous.isLowercase && letter.isUppercase ? "_" : "") + letter.uppercased()
        }.joined()
    }
}
