/// The release that the programs report to operators, and a node to other nodes.
package enum NodeVersion {
    package static let text = "0.12.0"
}
