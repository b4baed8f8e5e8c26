/// A value of a YAML document. An alias is the node of its anchor, so nodes can be shared, but
/// never form a cycle.
package final class YAMLNode {
    /// A text as it was written, without a type.
    package struct Scalar {
        package let text: String
        /// Whether it has no quotes and is not a block.
        package let isPlain: Bool

        var isMergeKey: Bool { isPlain && text == "<<" }
    }

    /// The three kinds of node.
    package enum Content {
        case scalar(Scalar)
        case sequence([YAMLNode])
        case mapping([(key: YAMLNode, value: YAMLNode)])
    }

    package let content: Content
    /// Where the node begins, counted from 1.
    let line: Int
    /// The levels of sequences and mappings in the node, with its aliases expanded.
    let height: Int

    init(_ content: Content, line: Int) {
        self.content = content
        self.line = line
        height =
            switch content {
            case .scalar: 0
            case .sequence(let items): 1 + items.reduce(0) { max($0, $1.height) }
            case .mapping(let pairs):
                1 + pairs.reduce(0) { max($0, $1.key.height, $1.value.height) }
            }
    }

    package var scalar: Scalar? { if case .scalar(let scalar) = content { scalar } else { nil } }
}
