/// Maps server names (SNI) to certificates.
///
/// Exact names take precedence over wildcards, and earlier certificates over later ones. A wildcard
/// matches exactly one label, the first: `*.example.org` matches `a.example.org`, but neither
/// `example.org` nor `a.b.example.org`.
struct TLSNameTable: Equatable {
    private var exact: [String: Int] = [:]
    /// Keyed by the suffix after `*`, including its leading dot.
    private var wildcards: [String: Int] = [:]

    /// Adds `name`, written as it appears in a certificate.
    mutating func add(_ name: String, index: Int) {
        let name = Self.normalized(name)
        if name.hasPrefix("*.") {
            let rest = String(name.dropFirst())
            if wildcards[rest] == nil { wildcards[rest] = index }
        } else if exact[name] == nil {
            exact[name] = index
        }
    }

    /// Returns the index of the certificate for the name that a client requested, or nil.
    func index(for name: String) -> Int? {
        let name = Self.normalized(name)
        if let index = exact[name] { return index }
        guard let dot = name.firstIndex(of: "."), dot != name.startIndex else { return nil }
        return wildcards[String(name[dot...])]
    }

    static func normalized(_ name: String) -> String {
        let lower = name.lowercased()
        return lower.hasSuffix(".") ? String(lower.dropLast()) : lower
    }
}
