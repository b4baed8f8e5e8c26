import JSONCoding

/// A page of the stored records of all kinds. The members of an item depend on its kind.
package struct RecordPageBody: ResponseBody {
    package let items: [JSONValue]
    package let cursor: String?
    package let constraints: RecordConstraints?

    package init(items: [JSONValue], cursor: String?, constraints: RecordConstraints?) {
        self.items = items
        self.cursor = cursor
        self.constraints = constraints
    }
}

/// What decides, besides the exported records, whether a node accepts a record. With it,
/// `apus ctl import` checks a file of any size without storing it.
package struct RecordConstraints: ResponseBody {
    package var clusterVersion: UInt8 = 0
    package var streamBytes = 0, sinksMax = 0, bodyBytesMax = 0, votersMax = 0
    package var tenantDefaults: [String: String] = [:]
    package var tenants: [String: [String: String]] = [:]
    package var deleting: [String] = []

    package init() {}
}
