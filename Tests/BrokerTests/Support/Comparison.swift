import Testing

/// Like `#expect(got == wanted)`, for values read from noncopyable types. The macro cannot
/// decompose expressions that involve such types.
func same<Value: Equatable>(
    _ got: Value, _ wanted: Value, at location: SourceLocation = #_sourceLocation
) {
    #expect(got == wanted, sourceLocation: location)
}
