/// The type of an `@Option` or an `@Argument`: an `ExpressibleByArgument`, or an optional or an
/// array of one.
package protocol ParameterValue {
    /// The value of a parameter that has no default and was not given. Nil makes it required.
    static var absent: Self? { get }
    static var isRepeating: Bool { get }
    /// Every valid word, or none if they cannot be listed.
    static var allValueStrings: [String] { get }
    /// How help shows this value as a default. If it is empty, help shows none.
    var defaultValueDescription: String { get }
    /// The value after one more word of the command line. Nil if the word is invalid.
    static func parse(_ word: String, after earlier: Self?) -> Self?
}

extension Optional: ParameterValue where Wrapped: ExpressibleByArgument {
    package static var absent: Self? { .some(nil) }
    package static var isRepeating: Bool { false }
    package static var allValueStrings: [String] { Wrapped.allValueStrings }
    package var defaultValueDescription: String { self?.defaultValueDescription ?? "" }

    package static func parse(_ word: String, after earlier: Self?) -> Self? {
        Wrapped(argument: word).map { .some($0) }
    }
}

extension Array: ParameterValue where Element: ExpressibleByArgument {
    package static var absent: Self? { nil }
    package static var isRepeating: Bool { true }
    package static var allValueStrings: [String] { Element.allValueStrings }

    package var defaultValueDescription: String {
        map(\.defaultValueDescription).joined(separator: ", ")
    }

    package static func parse(_ word: String, after earlier: Self?) -> Self? {
        Element(argument: word).map { (earlier ?? []) + [$0] }
    }
}
