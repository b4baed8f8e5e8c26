import Base
import Policy

/// Why the definition of a sink or source is refused.
package struct DefinitionError: Error, Equatable, CustomStringConvertible {
    /// A path such as `kafka.sasl.user`. Empty if the error concerns the whole definition.
    package var field: String
    package var problem: String
    package var remedy: String

    package init(field: String, problem: String, remedy: String) {
        self.field = field
        self.problem = problem
        self.remedy = remedy
    }

    /// An error to which `DefinitionReader` adds the field.
    init(_ problem: String, _ remedy: String) {
        self.init(field: "", problem: problem, remedy: remedy)
    }

    package var description: String {
        "\(field.isEmpty ? "the definition" : field) \(problem); \(remedy)"
    }

    /// The remedy for a word that is not one of the `known`.
    static func suggest(_ known: [String], for word: String) -> String {
        EditDistance.closest(to: word, in: known).map { "did you mean \($0)?" }
            ?? "use one of: " + known.joined(separator: ", ")
    }
}
