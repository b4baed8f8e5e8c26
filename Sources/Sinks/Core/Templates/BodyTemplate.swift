import Base
import Policy

/// The `body` of an HTTP sink, with the escaping of its syntax.
struct BodyTemplate: Sendable {
    private enum Form {
        case text(Template)
        case points([LineTemplate])
        /// Prometheus's lines. One with a null value is omitted.
        case samples([Template])
        case passed(PassedLines)
    }

    private static let units: [Substring: Int64] = [
        "u": 1_000, "us": 1_000, "microsecond": 1_000, "ms": 1_000_000, "millisecond": 1_000_000,
        "s": 1_000_000_000, "second": 1_000_000_000, "m": 60_000_000_000, "h": 3_600_000_000_000,
    ]

    /// Without escaping.
    let source: Template
    private let form: Form
    private let isLines: Bool
    /// Set if a value could change the structure of the body.
    private(set) var warning: String?

    /// `syntax` is nil if it is unknown. `url` is in lower case.
    init(_ template: Template, _ format: HTTPDestination.Format, _ syntax: BodySyntax?, url: String)
        throws(DefinitionError)
    {
        source = template
        isLines = format == .lines
        let precision = url.split { $0 == "?" || $0 == "&" }.first { $0.hasPrefix("precision=") }
        let unit = precision.flatMap { Self.units[$0.dropFirst("precision=".count)] } ?? 1
        if template.isSingleField, syntax != .json, syntax != .text {
            let lines = PassedLines(
                placeholder: template.placeholders[0], unit: syntax == .lineProtocol ? unit : nil,
                isCSV: syntax == .csv)
            form = isLines ? .passed(lines) : .text(template)
            return
        }
        form = try Self.form(of: template, in: syntax, isLines: isLines, unit: unit)
        if isLines, syntax == .xml || syntax == .form {
            warning = "http.body is one document, but a request has many; set format: single"
        } else if syntax == nil, !template.isConstant {
            warning =
                "http.body has a syntax that Apus cannot escape, so a value can change its "
                + "meaning; name the syntax in http.syntax, or accept that with syntax: text"
        }
    }

    private static func form(
        of template: Template, in syntax: BodySyntax?, isLines: Bool, unit: Int64
    ) throws(DefinitionError) -> Form {
        switch syntax {
        case nil: return .text(isLines ? try template.asLineProtocol() : template)
        case .text: return .text(isLines ? template.escaping(.wholeLine) : template)
        case .json: return .text(try template.asJSON(perLine: isLines))
        case .csv: return .text(template.asCSV())
        case .tsv: return .text(template.escaping(.tabSeparated))
        case .xml: return .text(template.asXML())
        case .form: return .text(template.escaping(.query))
        case .lineProtocol:
            if let points = LineTemplate.lines(of: template, unit: unit) {
                // A value of the wrong type would make the server refuse a whole batch of lines.
                return .points(isLines ? points : points.map(\.allowingLiterals))
            }
            throw DefinitionError(
                "is not line protocol", "write it like climate,room=${topic[1]} celsius=${payload}")
        case .prometheus:
            guard template.isPrometheus else {
                throw DefinitionError(
                    "is not in Prometheus's text format",
                    #"write it like celsius{room="${topic[1]}"} ${payload}"#)
            }
            return .samples(
                try template.lines.map { line throws(DefinitionError) in try line.asPrometheusLine()
                })
        }
    }

    /// Writes one row. With the format `lines`, it ends with a line break, or is empty if it has
    /// only null values.
    func write(_ fields: inout MessageFields, to writer: inout ByteWriter) throws(TemplateError) {
        switch form {
        case .text(let template):
            try template.write(&fields, to: &writer)
            if isLines { writer.append(ascii: "\n") }
        case .points(let lines): for line in lines { try line.write(&fields, to: &writer) }
        case .passed(let lines): try lines.write(&fields, to: &writer)
        case .samples(let lines):
            for line in lines {
                let start = writer.count
                let isKept = try line.write(&fields, to: &writer) { $0.kind == .null }
                if isKept { writer.append(ascii: "\n") } else { writer.truncate(to: start) }
            }
        }
    }
}
