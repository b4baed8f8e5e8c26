/// Why a node did not start.
package struct NodeStartError: Error, CustomStringConvertible {
    /// True if the configuration or a file that it names is wrong, and false for a problem of the
    /// host, such as an address in use.
    package let isInConfiguration: Bool
    package let description: String

    package init(isInConfiguration: Bool, description: String) {
        self.isInConfiguration = isInConfiguration
        self.description = description
    }

    /// Runs `body`, and reports its failure as an error in the configuration.
    package static func inConfiguration<Value>(_ body: () throws -> Value) throws(Self) -> Value {
        do {
            return try body()
        } catch {
            throw Self(isInConfiguration: true, description: "\(error)")
        }
    }
}
