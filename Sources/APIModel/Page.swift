/// One page of a list. The last page has no cursor.
package struct Page<Item: ResponseBody>: ResponseBody {
    package let items: [Item]
    package let cursor: String?

    package init(_ items: [Item], cursor: String?) {
        self.items = items
        self.cursor = cursor
    }
}

/// A page that has gaps if it was collected from all nodes.
package struct ClusterPage<Item: ResponseBody>: ResponseBody {
    package let page: Inline<Page<Item>>
    package let gaps: Inline<NodeGaps>?

    package init(_ items: [Item], cursor: String?, gaps: NodeGaps?) {
        page = Inline(Page(items, cursor: cursor))
        self.gaps = gaps.map(Inline.init)
    }
}

/// A whole list.
package struct ItemList<Item: ResponseBody>: ResponseBody {
    package let items: [Item]

    package init(items: [Item]) { self.items = items }
}

/// A whole list that was collected from all nodes.
package struct ClusterList<Item: ResponseBody>: ResponseBody {
    package let items: [Item]
    package let gaps: Inline<NodeGaps>

    package init(_ items: [Item], gaps: NodeGaps) {
        self.items = items
        self.gaps = Inline(gaps)
    }
}

/// The nodes whose part of a response is missing.
package struct NodeGaps: ResponseBody {
    package let unreachableNodes, outdatedNodes: [UInt64]

    package init(unreachable: Set<UInt64>, outdated: Set<UInt64>) {
        unreachableNodes = unreachable.sorted()
        outdatedNodes = outdated.sorted()
    }
}

/// The node that an item is about.
package struct NodeOrigin: ResponseBody {
    package let node: UInt64
    package let nodeName: String?

    package init(node: UInt64, nodeName: String?) {
        self.node = node
        self.nodeName = nodeName
    }
}
