/// A page of delayed messages.
package struct DelayedPageBody: ResponseBody {
    package let page: Inline<Page<QueuedMessageBody>>
    package let total: Int?

    package init(_ page: Page<QueuedMessageBody>, total: Int?) {
        self.page = Inline(page)
        self.total = total
    }
}

/// How many delayed messages a request has cancelled.
package struct CancellationBody: ResponseBody {
    package let cancelled: Int
    package let complete: Bool
    package let cursor: String?

    package init(_ count: Int, cursor: String?) {
        cancelled = count
        complete = cursor == nil
        self.cursor = cursor
    }
}
