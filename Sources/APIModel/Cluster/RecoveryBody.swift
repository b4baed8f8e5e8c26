/// The nodes that will never return.
package struct RecoveryRequestBody: Decodable {
    package let lostNodes: [NodeReference]?
    package let acceptDataLoss: Bool?
}

/// What a recovery restores and loses.
package struct RecoveryBody: ResponseBody {
    package let warning: String
    package let ranges, lostEntirely: [String]

    package init(warning: String, ranges: [String], lostEntirely: [String]) {
        self.warning = warning
        self.ranges = ranges
        self.lostEntirely = lostEntirely
    }
}
