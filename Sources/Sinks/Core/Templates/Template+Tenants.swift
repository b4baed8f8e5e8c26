import Policy

/// Keeps the tenants apart in the output of a sink for all of them.
extension Template {
    /// A name by which a destination divides what it gets.
    enum Address {
        case topic, url, kafkaTopic, kafkaKey

        /// Whether the byte ends a tenant's name here.
        fileprivate func isSeparator(_ byte: UInt8) -> Bool {
            self == .topic ? byte.scalar == "/" : !TenantName.isAllowed(byte)
        }

        fileprivate var remedy: String {
            self == .kafkaTopic
                ? "use no other placeholder beside ${tenant}, and put the rest into the key"
                : "put a / between them, as in ${tenant}/${topic}"
        }
    }

    func uses(_ field: MessageField) -> Bool {
        placeholders.contains { $0.expression.uses(field) }
    }

    /// Whether the result has the tenant's name as it is, whatever the publisher sends.
    var showsTenant: Bool { placeholders.contains { $0.expression.field == .tenant } }

    /// Refuses a template with which a publisher could make its tenant look like another. With
    /// `${tenant}-${topic}`, the topic `b-x` of tenant `a` would equal the topic `x` of `a-b`.
    func requireDistinctTenants(in address: Address) throws(DefinitionError) {
        for (left, right) in zip(placeholders, placeholders.dropFirst())
        where (left.expression.field == .tenant) != (right.expression.field == .tenant) {
            guard !right.prefix.contains(where: address.isSeparator) else { continue }
            throw DefinitionError(
                "joins \(left.source) and \(right.source), so one tenant could pose as another",
                address.remedy)
        }
        let fields = placeholders.map(\.expression.field)
        guard address == .topic, let first = fields.firstIndex(of: .tenant),
            let last = fields.lastIndex(of: .tenant),
            fields[..<first].contains(where: { $0?.isTopic == true }),
            fields[last...].contains(where: { $0?.isTopic == true })
        else { return }
        throw DefinitionError(
            "lets the publisher choose the level of ${tenant}, so one tenant could pose as another",
            "put ${tenant} first, as in ${tenant}/${topic}")
    }
}
