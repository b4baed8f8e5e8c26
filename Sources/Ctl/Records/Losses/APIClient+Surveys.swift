import JSONCoding
import Policy

extension APIClient {
    /// Reads a list until `find` has a result for an item. A queue that is gone has no items.
    func firstResult(_ path: APIPath, of tenant: TenantName, _ find: (JSONValue) throws -> String?)
        throws -> String?
    {
        var cursor: String?
        repeat {
            let page: JSONValue
            do {
                page = try send(
                    .get,
                    path.with(["tenant": tenant.text, "limit": "\(Self.pageMax)", "cursor": cursor])
                )
            } catch {
                guard error.status == 404 else { throw error }
                return nil
            }
            for item in try page.items("items") {
                if let result = try find(item) { return result }
            }
            cursor = page["cursor"]?.text
        } while cursor != nil
        return nil
    }
}

extension JSONValue {
    /// A count or size of a response, which may leave a zero out.
    func amount(_ name: String) -> Int { self[name]?.integer ?? 0 }
}

extension CtlError {
    static let queueUnavailable = CtlError(.unavailable, "a partition does not respond")
}
