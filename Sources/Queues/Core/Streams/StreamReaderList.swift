/// The readers of one or all streams of a tenant, with the largest lag first.
package struct StreamReaderList: Sendable {
    package var items: [StreamReaderStatus] = []
    /// False if a range or a node has not listed its readers, or if there are too many.
    package var isComplete = true
}
