/// The first record of each of the 65,536 buckets, in pages that are allocated on first use.
///
/// ```
///   bucket: page u8 | position u8        page: 256 record indices, -1 for an empty bucket
/// ```
/// Owned by a `SessionTable`. A range pays 1 KiB for each page that it uses, and iteration skips
/// the other pages. Invariant: every bucket of a missing page is empty.
struct BucketHeads: ~Copyable {
    static var bucketCount: Int { 65_536 }
    private static var pageSize: Int { 256 }

    private var pages: [UnsafeMutablePointer<Int32>?] = []

    deinit { for page in pages { page?.deallocate() } }

    var byteCount: Int { pages.count * 8 + pages.count { $0 != nil } * Self.pageSize * 4 }

    subscript(bucket: Int) -> Int32 {
        get {
            let number = bucket / Self.pageSize
            return number < pages.count ? pages[number]?[bucket % Self.pageSize] ?? -1 : -1
        }
        set { page(bucket / Self.pageSize)[bucket % Self.pageSize] = newValue }
    }

    private mutating func page(_ number: Int) -> UnsafeMutablePointer<Int32> {
        if pages.isEmpty { pages = Array(repeating: nil, count: Self.bucketCount / Self.pageSize) }
        if let page = pages[number] { return page }
        let page = UnsafeMutablePointer<Int32>.allocate(capacity: Self.pageSize)
        page.initialize(repeating: -1, count: Self.pageSize)
        pages[number] = page
        return page
    }

    /// The first bucket at or after `start` that has a record.
    func firstOccupied(from start: Int) -> Int? {
        var bucket = start
        while bucket < pages.count * Self.pageSize {
            guard let page = pages[bucket / Self.pageSize] else {
                bucket = (bucket / Self.pageSize + 1) * Self.pageSize
                continue
            }
            if page[bucket % Self.pageSize] >= 0 { return bucket }
            bucket += 1
        }
        return nil
    }

    mutating func freeEmptyPages() {
        for number in pages.indices {
            guard let page = pages[number], (0..<Self.pageSize).allSatisfy({ page[$0] < 0 }) else {
                continue
            }
            page.deallocate()
            pages[number] = nil
        }
    }
}
