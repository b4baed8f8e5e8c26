/// The help of one parameter. A string literal gives only the abstract.
package struct ArgumentHelp: ExpressibleByStringInterpolation, Sendable {
    let abstract: String
    /// A paragraph below the abstract.
    let discussion: String
    /// The placeholder in `--only <kind>`. Nil for the parameter's own name.
    let valueName: String?

    package init(_ abstract: String = "", discussion: String = "", valueName: String? = nil) {
        self.abstract = abstract
        self.discussion = discussion
        self.valueName = valueName
    }

    package init(stringLiteral abstract: String) { self.init(abstract) }
}
