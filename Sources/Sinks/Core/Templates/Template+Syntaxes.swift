/// Chooses each placeholder's escaping from the syntax of the text around it.
extension Template {
    /// Follows the double quotes and backslashes of literal text.
    struct Quoting {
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
        try Template(text).asPayload()
    }

    func asPayload() throws(DefinitionError) -> Template { looksLikeJSON ? try asJSON() : self }

    /// An MQTT topic. Only fields that are topics themselves may add levels to other text.
    package static func topic(_ text: String) throws(DefinitionError) -> Template {
        var template = try Template(text)
        if let problem = TopicText.problem(publishingTo: template.sample("x")) {
            throw DefinitionError(problem, "write a topic such as alerts/${topic[1]}")
        }
        if template.isSingleField { return template }
        for (index, placeholder) in template.placeholders.enumerated()
        where placeholder.expression.field?.isTopic != true {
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
            if placeholder.expression.field == .time, !quoting.isQuoted, escaping == .lineValue {
                result.placeholders[index].expression = .field(.timeNanoseconds)
            }
        }
        return result
    }

    /// CSV with commas, semicolons or tabs.
    func asCSV() -> Template {
        var result = self
        var isQuoted = false
        func isBorder(_ byte: UInt8?, or isEdge: Bool) -> Bool {
            byte.map(Escaping.csvDelimiters.contains) ?? isEdge
        }
        for (index, placeholder) in placeholders.enumerated() {
            for byte in placeholder.prefix where byte.scalar == "\"" { isQuoted.toggle() }
            let isLast = index + 1 == placeholders.count
            let next = isLast ? suffix : placeholders[index + 1].prefix
            let isWhole =
                isBorder(placeholder.prefix.last, or: index == 0)
                && isBorder(next.first, or: isLast)
            result.placeholders[index].escaping =
                isQuoted ? .csvQuoted : isWhole ? .csvField : .csvPart
        }
        return result
    }

    func asXML() -> Template {
        var result = self
        var isInTag = false
        var isInData = false
        var quote: UInt8?
        for (index, placeholder) in placeholders.enumerated() {
            for (offset, byte) in placeholder.prefix.enumerated() {
                let rest = placeholder.prefix[offset...]
                if isInData || rest.starts(with: "<![CDATA[".utf8) {
                    isInData = !rest.starts(with: "]]>".utf8)
                } else if quote != nil {
                    if byte == quote { quote = nil }
                } else if isInTag, "\"'".utf8.contains(byte) {
                    quote = byte
                } else if "<>".utf8.contains(byte) {
                    isInTag = byte.scalar == "<"
                }
            }
            result.placeholders[index].escaping =
                isInData ? .xmlData : isInTag && quote == nil ? .identifier : .xml
        }
        return result
    }

    /// The lines that are not empty.
    var lines: [Template] { split(\.isLineBreak).filter { !$0.sample("x").isEmpty } }

    /// Divides the template at each literal byte for which `isSeparator` holds.
    func split(_ isSeparator: (UInt8) -> Bool) -> [Template] {
        var parts = [Template()]
        func add(_ text: [UInt8]) {
            for byte in text {
                if isSeparator(byte) {
                    parts.append(Template())
                } else {
                    parts[parts.count - 1].suffix.append(byte)
                }
            }
        }
        for var placeholder in placeholders {
            add(placeholder.prefix)
            placeholder.prefix = exchange(&parts[parts.count - 1].suffix, with: [])
            parts[parts.count - 1].placeholders.append(placeholder)
        }
        add(suffix)
        return parts
    }
}
