import Policy

/// A line `topic PATTERN [DIRECTION [QOS [LOCAL-PREFIX [REMOTE-PREFIX]]]]` of a mosquitto bridge.
struct MosquittoTopic {
    private let pattern: String
    private let direction: String
    var goesOut: Bool { direction != "in" }
    let qos: String
    let localPrefix: String
    let remotePrefix: String
    let localFilter: String
    let remoteFilter: String

    init(_ text: String, line: TextLine) throws(PolicyFileError) {
        let remedy = "write: topic PATTERN out|in|both QOS LOCAL-PREFIX REMOTE-PREFIX"
        guard !text.unicodeScalars.contains(where: { $0.isCurlyQuote || $0.isInvisible }) else {
            throw line.error("has a curly quote or an invisible character", "type the line again")
        }
        var isQuoted = false
        let parts = text.unicodeScalars.split { scalar in
            if scalar == "\"" { isQuoted.toggle() }
            return scalar.isSpace && !isQuoted
        }
        // Only the pattern can begin with #. Anywhere else, it begins a comment.
        var words = (parts.prefix(1) + parts.dropFirst().prefix { $0.first != "#" })
            .map { String($0).filter { $0 != "\"" } }
        guard !isQuoted, (1...5).contains(words.count) else {
            throw line.error("is not a valid topic line", remedy)
        }
        words += ["", "out", "0", "", ""].dropFirst(words.count)
        let direction = words[1].lowercased()
        guard ["out", "in", "both"].contains(direction), ["0", "1", "2"].contains(words[2]) else {
            throw line.error("has an invalid direction or QoS", remedy)
        }
        pattern = words[0]
        self.direction = direction
        (qos, localPrefix, remotePrefix) = (words[2], words[3], words[4])
        do throws(DefinitionError) {
            localFilter = try TopicText.filter(words[3] + words[0])
            remoteFilter = try TopicText.filter(words[4] + words[0])
        } catch {
            throw line.error(error.problem, error.remedy)
        }
    }

    var prefixes: [JSONText.Member] {
        [("localPrefix", localPrefix), ("remotePrefix", remotePrefix)].filter { !$1.isEmpty }
            .map { ($0, $1.quotedForJSON) }
    }

    /// The line as an element of `mqtt.mappings`.
    var mapping: String {
        let own: [JSONText.Member] = [
            ("topic", pattern.quotedForJSON), ("direction", direction.quotedForJSON),
            ("qos", qos == "0" ? "0" : "1"),
        ]
        return JSONText.object(own + prefixes)
    }
}
