/// The limits of a JSON document that the API or the command line reads.
package enum JSONLimits {
    /// The maximum nesting depth of a JSON document.
    package static let depthMax = 16
    /// The maximum number of values in a JSON document. It bounds the decoder's memory.
    package static let valuesMax = 2_000_000
}
