import Policy

/// Waiting work, in order within each tenant. The tenants are served in rotation, so a tenant with
/// little work never waits behind all the work of another.
///
/// Owned by one worker. The owner bounds the number of elements. A tenant is in the rotation only
/// while it has an element.
struct TenantRotation<Element> {
    /// The elements of one tenant.
    private final class Queue {
        let tenant: TenantSlot
        var elements: ArraySlice<Element> = []

        init(_ tenant: TenantSlot) { self.tenant = tenant }
    }

    /// The queue that is served next comes first.
    private var queues: ArraySlice<Queue> = []
    private var byTenant: [TenantSlot: Queue] = [:]
    private(set) var count = 0

    var isEmpty: Bool { count == 0 }

    func contains(_ tenant: TenantSlot) -> Bool { count > 0 && byTenant[tenant] != nil }

    func forEachTenant(_ body: (TenantSlot) -> Void) {
        for queue in queues { body(queue.tenant) }
    }

    mutating func append(_ element: Element, for tenant: TenantSlot) {
        let queue = byTenant[tenant] ?? Queue(tenant)
        if queue.elements.isEmpty {
            byTenant[tenant] = queue
            queues.append(queue)
        }
        queue.elements.append(element)
        count += 1
    }

    /// Removes and returns the oldest element of the next tenant that `isEligible`.
    mutating func next(
        where isEligible: (TenantSlot) -> Bool = { _ in true }
    ) -> (element: Element, tenant: TenantSlot)? {
        for _ in 0..<queues.count {
            let queue = queues.removeFirst()
            let element = isEligible(queue.tenant) ? queue.elements.popFirst() : nil
            if queue.elements.isEmpty { byTenant[queue.tenant] = nil } else { queues.append(queue) }
            guard let element else { continue }
            count -= 1
            return (element, queue.tenant)
        }
        return nil
    }
}
