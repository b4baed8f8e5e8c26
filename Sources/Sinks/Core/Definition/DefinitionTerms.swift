/// The fields and choices of a definition, such as `http.url` and `http.format=json`. A release
/// refuses a definition with a term that it does not know.
package struct DefinitionTerms: Sendable {
    /// Collects the terms while a `DefinitionReader` and those of its objects read.
    final class Collector {
        private(set) var terms = DefinitionTerms()

        /// `prefix` is the path of the object or field, with its separator.
        func record(_ prefix: String, known: [String], given: [String]) {
            terms.places.append((prefix, known, given))
        }
    }

    private var places: [(prefix: String, known: [String], given: [String])] = []

    /// The terms in the definition's text. A field counts even if it is null.
    package var given: Set<String> { Set(places.flatMap { Self.terms($0.prefix, $0.given) }) }

    /// The terms that this release accepts in the definition's objects.
    package var known: Set<String> { Set(places.flatMap { Self.terms($0.prefix, $0.known) }) }

    /// The items of a list share their terms, so their positions are left out.
    private static func terms(_ prefix: String, _ names: [String]) -> [String] {
        let parts = prefix.split(separator: ".", omittingEmptySubsequences: false)
        let path = parts.map { $0.prefix { $0 != "[" } }.joined(separator: ".")
        return names.map { path + $0 }
    }
}
