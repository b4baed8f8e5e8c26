/// One page of a list. The last page has no cursor.
struct Page<Item: Encodable>: Encodable {
    private let items: [Item]
    private let cursor: String?
    private let unreachableNodes, outdatedNodes: [UInt64]?

    /// `responses` name the nodes whose items are missing.
    init(_ items: [Item], cursor: PageCursor?, from responses: ClusterResponses? = nil) {
        unreachableNodes = responses?.unreachable.sorted()
        outdatedNodes = responses?.outdated.sorted()
        self.items = items
        self.cursor = cursor?.text
    }
}
