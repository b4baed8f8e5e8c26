/// What a shell offers as the value of a parameter.
package enum CompletionKind: Sendable {
    case anyFile
    case directory
    /// The words must contain no white space.
    case list([String])

    package static func file() -> Self { .anyFile }
}
