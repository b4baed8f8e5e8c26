import Base
import Policy

/// Prometheus's text format: `name{label="value"} 1.5 milliseconds`, and comments.
extension Template {
    /// Whether the text begins like `name{label="`, which no other syntax does.
    var startsWithLabels: Bool {
        let start = String(lossy: sample("x").prefix { $0.scalar != "\"" }).split(separator: "{")
        return start.count == 2 && String(start[0]).isWord(orHas: "_:") && start[1].hasSuffix("=")
    }

    /// Whether each line is a sample, a comment or blank.
    var isPrometheus: Bool { lines.allSatisfy { $0.isComment || $0.isSampleOrBlank } }

    private var isComment: Bool { start.first { !$0.isBlank }?.scalar == "#" }

    private var isSampleOrBlank: Bool {
        var quoting = Quoting()
        // Of a quoted text, only the closing quote remains. An exemplar follows a `#`.
        let plain = sample("1").filter { quoting.read($0) }.prefix { $0.scalar != "#" }
        var rest = plain.drop(while: \.isBlank)
        if rest.isEmpty { return true }
        let name = rest.prefix { !$0.isBlank && $0.scalar != "{" }
        rest = rest.dropFirst(name.count).drop(while: \.isBlank)
        if rest.first?.scalar == "{" {
            guard let end = rest.firstIndex(of: UInt8(ascii: "}")) else { return false }
            let labels = rest[..<end].dropFirst().filter { !$0.isBlank }.split { $0.scalar == "," }
            guard labels.allSatisfy({ $0.last?.scalar == "\"" }) else { return false }
            rest = rest[(end + 1)...]
        }
        let numbers = rest.split(whereSeparator: \.isBlank)
        return String(lossy: name).isWord(orHas: "_:.-") && (1...2).contains(numbers.count)
            && numbers.allSatisfy { Double(String(lossy: $0)) != nil }
    }

    /// The template must be one line.
    func asPrometheusLine() throws(DefinitionError) -> Template {
        if isComment { return escaping(.comment) }
        var result = self
        var quoting = Quoting()
        var hasName = false
        var isInLabels = false
        var isValue = false
        for (index, placeholder) in placeholders.enumerated() {
            for byte in placeholder.prefix where quoting.read(byte) {
                let isBrace = "{}".utf8.contains(byte)
                if isBrace { isInLabels = byte.scalar == "{" }
                if isBrace || byte.isBlank {
                    isValue = hasName && !isInLabels
                } else {
                    hasName = true
                }
            }
            try quoting.check(before: placeholder)
            hasName = true
            let name: Escaping = isInLabels ? .identifier : .metricName
            result.placeholders[index].escaping =
                quoting.isQuoted ? .labelValue : isValue ? .sampleValue : name
            if isValue, placeholder.expression.field == .time {
                result.placeholders[index].expression = .field(.timeMilliseconds)
            }
        }
        return result
    }
}
