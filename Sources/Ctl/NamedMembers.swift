import Base

/// A body of the HTTP API whose key paths have names in JSON. `MemberNames.swift` has the
/// conformances, because Swift offers no promised way from a key path to its name.
protocol NamedMembers {
    typealias Names = KeyValuePairs<PartialKeyPath<Self>, String>

    /// Every stored property, and those that it reaches through `Inline.fields`.
    static var memberNames: KeyValuePairs<PartialKeyPath<Self>, String> { get }
}

extension PartialKeyPath where Root: NamedMembers {
    /// The name of the stored property, which is also that of its member in JSON. The path may lead
    /// through `Inline.fields`, but not into another object.
    var memberName: String {
        MemberNameCache.names.withLock { names in
            if let name = names[CachedPath(path: self)] { return name }
            guard let name = Root.memberNames.first(where: { $0.key == self })?.value else {
                invariantFailed("\(self) is not a member of \(Root.self)")
            }
            names[CachedPath(path: self)] = name
            return name
        }
    }
}

/// A key path to a stored property, which has no state that could change.
private struct CachedPath: Hashable, @unchecked Sendable {
    let path: AnyKeyPath
}

private enum MemberNameCache {
    /// An export reads millions of fields, so each name is searched for only once.
    static let names = Guarded<[CachedPath: String]>([:])
}
