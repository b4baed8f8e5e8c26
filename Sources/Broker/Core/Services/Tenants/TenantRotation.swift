import Policy

/// Waiting work, in order within each tenant. The tenants are served in rotation, so a tenant with
/// little work never waits behind all the work of another.
///
/// Owned by one worker. The owner bounds the number of elements. A tenant is in the rotation only
/// while it has an element.
struct TenantRotation<Element> {
    /// A queue that keeps its storage when it becomes empty.
    private struct Line<Item> {
        private var items: ContiguousArray<Item?> = []
        private var head = 0

        var count: Int { items.count - head }

        subscript(position: Int) -> Item? { items[head + position] }

        mutating func append(_ item: Item) { items.append(item) }

        mutating func popFirst() -> Item? {
            guard count > 0 else { return nil }
            let item = items[head].take()
            head += 1
            if head >= count {
                items.removeFirst(head)
                head = 0
            }
            return item
        }
    }

    /// The elements of one tenant.
    private final class Queue {
        let tenant: TenantSlot
        var elements = Line<Element>()

        init(_ tenant: TenantSlot) { self.tenant = tenant }
    }

    /// The only element, if it was added to an empty rotation. That usual case needs no queue.
    private var only: (element: Element, tenant: TenantSlot)?
    /// The queue that is served next comes first.
    private var queues = Line<Queue>()
    private var byTenant: [TenantSlot: Queue] = [:]
    private(set) var count = 0

    var isEmpty: Bool { count == 0 }

    func contains(_ tenant: TenantSlot) -> Bool {
        count > 0 && (only?.tenant == tenant || byTenant[tenant] != nil)
    }

    func forEachTenant(_ body: (TenantSlot) -> Void) {
        if let tenant = only?.tenant { body(tenant) }
        for position in 0..<queues.count {
            if let queue = queues[position] { body(queue.tenant) }
        }
    }

    mutating func append(_ element: Element, for tenant: TenantSlot) {
        if let first = only.take() { enqueue(first.element, for: first.tenant) }
        if isEmpty { only = (element, tenant) } else { enqueue(element, for: tenant) }
        count += 1
    }

    private mutating func enqueue(_ element: Element, for tenant: TenantSlot) {
        let queue = byTenant[tenant] ?? Queue(tenant)
        if queue.elements.count == 0 {
            byTenant[tenant] = queue
            queues.append(queue)
        }
        queue.elements.append(element)
    }

    /// Removes and returns the oldest element of the next tenant that `isEligible`.
    mutating func next(
        where isEligible: (TenantSlot) -> Bool = { _ in true }
    ) -> (element: Element, tenant: TenantSlot)? {
        take { tenant, _ in isEligible(tenant) }
    }

    /// Like `next`, for a condition on each tenant's oldest element.
    mutating func nextElement(where isEligible: (Element) -> Bool) -> Element? {
        take { _, element in isEligible(element) }?.element
    }

    @inline(__always)
    private mutating func take(_ isEligible: (TenantSlot, Element) -> Bool) -> (
        element: Element, tenant: TenantSlot
    )? {
        if let first = only, isEligible(first.tenant, first.element) {
            count = 0
            return only.take()
        }
        for _ in 0..<queues.count {
            guard let queue = queues.popFirst() else { break }
            let isTaken = queue.elements[0].map { isEligible(queue.tenant, $0) } == true
            let element = isTaken ? queue.elements.popFirst() : nil
            if queue.elements.count == 0 {
                byTenant[queue.tenant] = nil
            } else {
                queues.append(queue)
            }
            guard let element else { continue }
            count -= 1
            return (element, queue.tenant)
        }
        return nil
    }

    /// Removes each tenant's oldest elements while they are obsolete. The tenants keep their order.
    mutating func dropOldest(while isObsolete: (Element) -> Bool) {
        if let first = only, isObsolete(first.element) {
            only = nil
            count = 0
        }
        for _ in 0..<queues.count {
            guard let queue = queues.popFirst() else { break }
            while queue.elements.count > 0, queue.elements[0].map(isObsolete) == true {
                _ = queue.elements.popFirst()
                count -= 1
            }
            if queue.elements.count == 0 {
                byTenant[queue.tenant] = nil
            } else {
                queues.append(queue)
            }
        }
    }

    /// Each tenant's oldest element, in the order in which they are served.
    var oldestElements: [Element] {
        only.map { [$0.element] } ?? (0..<queues.count).compactMap { queues[$0]?.elements[0] }
    }

    /// A copy of all elements, for self-checks.
    var all: [Element] {
        let lines = (0..<queues.count).compactMap { queues[$0]?.elements }
        let queued = lines.flatMap { line in (0..<line.count).compactMap { line[$0] } }
        return only.map { [$0.element] } ?? queued
    }
}
