import Base
import Policy

/// The `body` of an HTTP sink, in the syntax that its content type, its URL and its shape imply.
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

    private var form: Form
    private let isLines: Bool
    /// Set if a value could change the structure of the body.
    private(set) var warning: String?

    /// `type` and `url` are in lower case.
    init(_ template: Template, _ format: HTTPDestination.Format, type: String, url: String)
        throws(DefinitionError)
    {
        (form, isLines) = (.text(template), format == .lines)
        let precision = url.split { $0 == "?" || $0 == "&" }.first { $0.hasPrefix("precision=") }
        let unit = precision.flatMap { Self.units[$0.dropFirst("precision=".count)] } ?? 1
        let isInflux = url.contains("/write") || url.contains("influx")
        if format == .json || template.looksLikeJSON || type.contains("json") {
            form = .text(try template.asJSON(perLine: isLines))
        } else if template.isSingleField {
            if isLines {
                form = .passed(
                    PassedLines(
                        placeholder: template.placeholders[0], unit: isInflux ? unit : nil,
                        isCSV: type.contains("csv")))
            }
        } else if let typed = Self.escaping(
            template, by: isInflux && type.contains("urlencoded") ? "" : type)
        {
            form = .text(typed)
            if isLines, type.contains("xml") || type.contains("urlencoded") {
                warning = "http.body is one document, but a request has many; set format: single"
            }
        } else if Self.isPrometheus(template, type + " " + url) {
            form = .samples(Self.lines(of: try template.asPrometheus()))
        } else {
            if isLines || isInflux {
                let escaped = try template.asLineProtocol()
                let lines = Self.lines(of: escaped)
                let points = lines.compactMap { LineTemplate($0, unit: unit) }
                form =
                    points.count == lines.count
                    ? .points(points) : .text(isLines ? escaped : template)
            }
            guard case .text = form, !template.isConstant else { return }
            warning =
                "http.body has a syntax that Apus cannot escape, so a value can change its "
                + "meaning; use JSON, line protocol, or a Content-Type for CSV, TSV, XML, forms "
                + "or Prometheus"
        }
    }

    private static func escaping(_ template: Template, by type: String) -> Template? {
        if type.contains("csv") { return template.asCSV() }
        if type.contains("xml") { return template.asXML() }
        if type.contains("tab-separated") { return template.escaping(.tabSeparated) }
        return type.contains("urlencoded") ? template.escaping(.query) : nil
    }

    private static func isPrometheus(_ template: Template, _ hints: String) -> Bool {
        let start = String(lossy: template.sample("x").prefix { $0.scalar != "\"" }).split(
            separator: "{")
        return ["version=0.0.4", "openmetrics", "/import/prometheus", "/metrics/job"].contains {
            hints.contains($0)
        }
            || start.count == 2 && String(start[0]).isWord(orHas: "_:") && start[1].hasSuffix("=")
    }

    private static func lines(of template: Template) -> [Template] {
        template.split(\.isLineBreak).filter { !$0.sample("x").isEmpty }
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
