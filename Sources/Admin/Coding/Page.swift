/// One page of a list. The last page has no cursor.
struct Page<Item: Encodable>: Encodable {
    private let items: [Item]
    private let cursor: String?

    init(_ items: [Item], cursor: PageCursor?) {
        self.items = items
        self.cursor = cursor?.text
    }
}
