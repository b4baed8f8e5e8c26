/// A queue that serves nested groups in rotation, such as tenants, and addresses within a tenant.
///
/// ```
///   root --+-- acme --+-- 10.0.0.1: a1 a2 a3       served as: a1 z1 b1 z2 a2 a3
///          |          +-- 10.0.0.2: b1
///          +-- zeta ---- 10.0.0.9: z1 z2
/// ```
/// Every path of one queue has the same length, and no group is empty. Not thread-safe. The owner
/// bounds the number of elements.
package final class FairQueue<Element> {
    /// The most groups that are compared to find the largest.
    private static var comparedMax: Int { 1_024 }

    private var groups: [String: FairQueue] = [:]
    /// The keys of `groups`, with the one that is served next first.
    private var rotation: ArraySlice<String> = []
    /// Used only at the end of a path.
    private var elements: ArraySlice<Element> = []
    package private(set) var count = 0

    package init() {}

    package func append(_ element: Element, to path: ArraySlice<String>) {
        count += 1
        guard let key = path.first else { return elements.append(element) }
        let group = groups[key] ?? FairQueue()
        if groups.updateValue(group, forKey: key) == nil { rotation.append(key) }
        group.append(element, to: path.dropFirst())
    }

    /// Removes the oldest element of the group whose turn it is.
    package func next() -> Element? {
        guard count > 0 else { return nil }
        count -= 1
        guard let key = rotation.popFirst(), let group = groups[key] else {
            return elements.popFirst()
        }
        if group.count > 1 { rotation.append(key) } else { groups[key] = nil }
        return group.next()
    }

    /// Like `next`, but passes over the outermost groups that are not eligible.
    package func next(among isEligible: (String) -> Bool) -> Element? {
        guard let position = rotation.firstIndex(where: isEligible) else { return nil }
        for index in (rotation.startIndex..<position).reversed() {
            rotation.swapAt(index, index + 1)
        }
        return next()
    }

    /// Makes room for an element of `path`, by removing the newest element of a group that is
    /// larger than the path's own would be. Returns nil if there is no such group.
    package func displace(for path: ArraySlice<String>) -> Element? {
        guard let key = path.first else { return nil }
        let own = groups[key]
        if let largest, largest.group.count > (own?.count ?? 0) + 1 { return removeNewest() }
        guard let element = own?.displace(for: path.dropFirst()) else { return nil }
        count -= 1
        return element
    }

    private var largest: (position: Int, group: FairQueue)? {
        rotation.indices.prefix(Self.comparedMax)
            .compactMap { position in groups[rotation[position]].map { (position, $0) } }
            .max { $0.1.count < $1.1.count }
    }

    private func removeNewest() -> Element? {
        count -= 1
        guard let (position, group) = largest else { return elements.popLast() }
        if group.count == 1 { groups[rotation.remove(at: position)] = nil }
        return group.removeNewest()
    }
}
