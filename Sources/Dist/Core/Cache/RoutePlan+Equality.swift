import Base

extension RoutePlan {
    /// A hint that is equal for interchangeable plans and rarely equal for others. Unlike a plan's
    /// address, it is the same in every run of the simulator.
    @inlinable
    package var fingerprint: UInt32 { header.pointee.fingerprint }

    /// Whether a message can be delivered by either plan with the same result.
    @inlinable @inline(__always)
    package func hasSameReceivers(as other: RoutePlan) -> Bool {
        base == other.base || fingerprint == other.fingerprint && hasSameContent(as: other)
    }

    /// Compares field by field, because the padding of the elements is not initialized.
    @usableFromInline
    func hasSameContent(as other: RoutePlan) -> Bool {
        header.pointee.groups?.header == other.header.pointee.groups?.header
            && ownTokens.elementsEqual(other.ownTokens)
            && otherTokens.elementsEqual(other.otherTokens)
            && addresses.elementsEqual(other.addresses) {
                $0.address == $1.address && $0.tokenRange == $1.tokenRange
            }
            && stored.elementsEqual(other.stored) {
                $0.incarnation == $1.incarnation && $0.filterID == $1.filterID
                    && $0.subscriptionID == $1.subscriptionID && $0.options == $1.options
                    && string($0.clientID).elementsEqual(other.string($1.clientID))
            }
    }
}
