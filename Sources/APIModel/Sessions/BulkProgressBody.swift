/// What one request of a bulk change has done.
package struct BulkProgressBody: ResponseBody {
    package let count: Int
    package let isComplete: Bool
    package let cursor: String?

    package init(_ count: Int, cursor: String?) {
        self.count = count
        isComplete = cursor == nil
        self.cursor = cursor
    }
}

/// The offline sessions to delete.
package struct SessionExpiryBody: Decodable {
    package let tenant, cursor: String?
    package let idleSeconds: UInt32
}

/// The retained messages to delete.
package struct RetainedExpiryBody: Decodable {
    package let tenant, filter, cursor: String?
    package let ageSeconds: UInt32
}

/// The clients to disconnect.
package struct DisconnectBody: Decodable {
    package let tenant, prefix, user, address, serverReference, cursor: String?
    package let clientIDs: [String]?
    package let node: NodeReference?
    package let all, permanent: Bool?
}
