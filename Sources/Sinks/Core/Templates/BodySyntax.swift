import Base
import Policy

/// The `http.syntax` of a sink. It decides how the values in the body are escaped.
enum BodySyntax: String, CaseIterable {
    case text, json, lineProtocol, prometheus, csv, tsv, xml, form

    private static let prometheusHints = [
        "version=0.0.4", "openmetrics", "/import/prometheus", "/metrics/job",
    ]
    /// Unlike `/write`, these are unlikely in the URL of another service.
    private static let influxHints = [
        "influx", ":8086/", "/api/v2/write", "/write_lp", "?db=", "&db=", "bucket=", "precision=",
    ]

    /// Where other time series databases take line protocol.
    private static let writePaths = ["write", "v1/write", "api/v1/write"]

    /// The syntax of a definition that names none. A URL selects one only if the template is
    /// written in it. `type` and `url` are in lower case. Stored definitions depend on these rules,
    /// so they must not change.
    static func inferred(
        from template: Template, _ format: HTTPDestination.Format, type: String, url: String,
        followsRelease6: Bool
    ) -> BodySyntax? {
        if format == .json || template.looksLikeJSON || type.contains("json") { return .json }
        let mayBeInflux = url.contains("/write") || url.contains("influx")
        if type.contains("csv") { return .csv }
        if template.isSingleField { return mayBeInflux ? .lineProtocol : nil }
        if type.contains("xml") { return .xml }
        if type.contains("tab-separated") { return .tsv }
        let points = LineTemplate.lines(of: template, unit: 1)
        let isInflux =
            mayBeInflux
            && (format == .lines || followsRelease6 || isMeantForInflux(points ?? [], url: url))
        // Examples for InfluxDB have a form's type, because it is curl's default.
        if type.contains("urlencoded"), !mayBeInflux || isForm(template) { return .form }
        let isHinted = prometheusHints.contains { type.contains($0) || url.contains($0) }
        if isHinted || template.startsWithLabels, template.isPrometheus { return .prometheus }
        return points != nil && (format == .lines || isInflux) ? .lineProtocol : nil
    }

    private static func isForm(_ template: Template) -> Bool {
        let text = template.sample("x")
        return text.contains(UInt8(ascii: "=")) && !text.contains(UInt8(ascii: " "))
    }

    /// A command such as `set lamp=${payload}` has the structure of line protocol by chance.
    private static func isMeantForInflux(_ points: [LineTemplate], url: String) -> Bool {
        guard !points.isEmpty else { return false }
        if points.contains(where: \.isUnmistakable) { return true }
        if influxHints.contains(where: { url.contains($0) }) { return true }
        let path = url.prefix { $0 != "?" }.split(separator: "/").dropFirst(2)
        return writePaths.contains(path.joined(separator: "/"))
            && points.allSatisfy(\.hasLiteralFieldNames)
    }

    /// The default of the header. Nil if that depends on the format.
    var contentType: String? {
        switch self {
        case .text, .json: nil
        case .lineProtocol: "text/plain; charset=utf-8"
        case .prometheus: "text/plain; version=0.0.4"
        case .csv: "text/csv"
        case .tsv: "text/tab-separated-values"
        case .xml: "application/xml"
        case .form: "application/x-www-form-urlencoded"
        }
    }
}
