/// Chooses each placeholder's escaping from the syntax of the text around it.
extension Template {
    /// Follows the double quotes and backslashes of literal text.
    private struct Quoting {
        private(set) var isQuoted = false
        private var isEscaped = false

        /// Returns whether the byte is neither quoted nor escaped.
        mutating func read(_ byte: UInt8, allowsQuotes: Bool = true) -> Bool {
            defer { isEscaped = !isEscaped && byte.scalar == "\\" }
            if !isEscaped, allowsQuotes, byte.scalar == "\"" { isQuoted.toggle() }
            return !isEscaped && !isQuoted
        }

        func check(before placeholder: Placeholder) throws(DefinitionError) {
            guard isEscaped else { return }
            throw DefinitionError("has a backslash before \(placeholder.source)", "remove it")
        }
    }

    /// Whether the author evidently means a JSON object or array.
    var looksLikeJSON: Bool {
        let first = start.first { !$0.isBlank }?.scalar
        return first == "{" || (first == "[" && FieldValue(json: sample("null")[...]) != nil)
    }

    func escaping(_ escaping: Escaping) -> Template {
        var result = self
        for index in placeholders.indices { result.placeholders[index].escaping = escaping }
        return result
    }

    /// A payload: JSON if it looks like JSON, and otherwise unescaped text.
    package static func payload(_ text: String) throws(DefinitionError) -> Template {
        let template = try Template(text)
        return template.looksLikeJSON ? try template.asJSON() : template
    }

    /// An MQTT topic. Only fields that are topics themselves may add levels to other text.
    package static func topic(_ text: String) throws(DefinitionError) -> Template {
        var template = try Template(text)
        if let problem = TopicText.problem(publishingTo: template.sample("x")) {
            throw DefinitionError(problem, "write a topic such as alerts/${topic[1]}")
        }
        if template.isSingleField { return template }
        for (index, placeholder) in template.placeholders.enumerated() {
            if case .levels = placeholder.field { continue }
            if [.topic, .responseTopic, .key].contains(placeholder.field) { continue }
            template.placeholders[index].escaping = .topicLevel
        }
        return template
    }

    /// One JSON value, or one on each line.
    func asJSON(perLine: Bool = false) throws(DefinitionError) -> Template {
        var result = self
        var quoting = Quoting()
        for (index, placeholder) in placeholders.enumerated() {
            for byte in placeholder.prefix { _ = quoting.read(byte) }
            try quoting.check(before: placeholder)
            result.placeholders[index].escaping = quoting.isQuoted ? .jsonString : .jsonValue
        }
        let documents = sample("null").split { perLine && $0.isLineBreak }
        guard documents.allSatisfy({ FieldValue(json: $0) != nil }) else {
            throw DefinitionError(
                perLine ? "does not give valid JSON on each line" : "does not give valid JSON",
                #"write it like {"device": ${topic[1]}, "value": ${payload.value}}"#)
        }
        return result
    }

    /// InfluxDB's line protocol: `measurement,tag=value field=1,other="text" timestamp`.
    func asLineProtocol() throws(DefinitionError) -> Template {
        var result = self
        var quoting = Quoting()
        var (spaces, escaping) = (0, Escaping.measurement)
        for (index, placeholder) in placeholders.enumerated() {
            for byte in placeholder.prefix
            where quoting.read(byte, allowsQuotes: escaping == .lineValue) {
                switch byte.scalar {
                case "\n": (spaces, escaping) = (0, .measurement)
                case " ": (spaces, escaping) = (spaces + 1, spaces == 0 ? .lineName : .lineValue)
                case ",": escaping = .lineName
                case "=" where spaces > 0: escaping = .lineValue
                default: break
                }
            }
            try quoting.check(before: placeholder)
            result.placeholders[index].escaping = quoting.isQuoted ? .lineString : escaping
            if placeholder.field == .time, !quoting.isQuoted, escaping == .lineValue {
                result.placeholders[index].field = .timeNanoseconds
            }
        }
        return result
    }
}
