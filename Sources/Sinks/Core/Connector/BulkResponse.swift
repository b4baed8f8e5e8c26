import Base

/// A response with status 2xx that reports failed items, as the `_bulk` API of Elasticsearch and
/// OpenSearch does.
package struct BulkResponse {
    /// `errors` precedes the items, so a success is recognized without parsing them.
    private static let headBytes = 256

    private let items: [FieldValue]

    /// Nil unless the body has `"errors": true`.
    package init?(_ body: [UInt8]) {
        let start = body.prefix(Self.headBytes).filter { !$0.isBlank }
        guard start.first?.scalar == "{", start.firstRange(of: #""errors":false"#.utf8) == nil
        else { return nil }
        // A body that was cut off has no items.
        let root = FieldValue(json: body[...])
        let flag = root.map { $0.member(Array("errors".utf8))?.bytes == FieldValue.yes.bytes }
        guard flag ?? (start.firstRange(of: #""errors":true"#.utf8) != nil) else { return nil }
        items = root?.member(Array("items".utf8))?.children.map(\.value) ?? []
    }

    /// `rows` has the number of rows of each message in the request. `explain` words an item's
    /// error.
    package func result(rows: [Int], explain: ([UInt8]) -> String) -> SendResult {
        let total = rows.reduce(0, +)
        guard total > 0, !items.isEmpty, rows.count == 1 || items.count % total == 0 else {
            return SendResult(handled: 0, failure: ConnectorFailure(.message, explain([])))
        }
        var rest = items[...]
        var rejections: [SendResult.Rejection] = []
        for (offset, count) in rows.enumerated() {
            let own = rest.prefix(count * items.count / total)
            rest = rest.dropFirst(own.count)
            let errors = own.compactMap(Self.error)
            if let busy = errors.first(where: { $0.status == 429 || $0.status >= 500 }) {
                return SendResult(
                    handled: offset, rejections: rejections,
                    failure: ConnectorFailure(.temporary, explain(busy.text)))
            }
            guard let error = errors.first else { continue }
            rejections.append(
                .init(
                    offset: offset, reason: explain(error.text),
                    (401...404).contains(error.status) ? .doubtful : .refused))
        }
        return SendResult(handled: rows.count, rejections: rejections)
    }

    private static func error(of item: FieldValue) -> (status: Int, text: [UInt8])? {
        guard let (action, outcome) = item.children.first else { return nil }
        let status = outcome.member(Array("status".utf8)).flatMap { Int($0.string) } ?? 400
        // An earlier copy has created or deleted the document.
        if status < 300 || (action, status) == ("create", 409)
            || (action, status) == ("delete", 404)
        {
            return nil
        }
        return (
            status,
            Array("status \(status) ".utf8) + (outcome.member(Array("error".utf8))?.bytes ?? [])
        )
    }
}
