import APIModel
import Policy

extension APIClient {
    /// Reads a list until `find` has a result for an item. A queue that is gone has no items.
    func firstResult<Item: ResponseBody>(
        _ type: Item.Type, _ path: APIPath, of tenant: TenantName,
        _ find: (JSONView<Item>) throws -> String?
    )
        throws -> String?
    {
        var cursor: String?
        repeat {
            let page: JSONView<Page<Item>>
            do {
                page = try send(
                    .get,
                    path.with(["tenant": tenant.text, "limit": "\(Self.pageMax)", "cursor": cursor])
                ).view(Page<Item>.self)
            } catch {
                guard error.status == 404 else { throw error }
                return nil
            }
            for item in try page.list(\.items) {
                if let result = try find(item) { return result }
            }
            cursor = page.cursor
        } while cursor != nil
        return nil
    }
}

extension JSONView where Body: NamedMembers {
    /// A count or size of a response, which may leave a zero out.
    func amount(_ field: PartialKeyPath<Body>) -> Int { self[field]?.integer ?? 0 }
}
