extension Template {
    /// Whether a text is the template of a JSON object or array, or of one on each line.
    package static func givesJSON(_ text: String) -> Bool {
        guard let template = try? Template(text, allowsItems: true), template.looksLikeJSON else {
            return false
        }
        return (try? template.asJSON()) != nil || (try? template.asJSON(perLine: true)) != nil
    }
}
