import Broker
import Testing

struct QueryPartsTests {
    @Test("ranges fill the parts of a route query in the order of their responses")
    func inOrder() {
        var parts = QueryParts(ranges: 2)
        #expect(parts.count == 3)
        #expect(parts.take(outstanding: 1) == 1)
        #expect(parts.take(outstanding: 0) == 2)
    }

    @Test("an unexpected number of ranges invalidates the responses", arguments: [0, 2])
    func otherRanges(outstanding: Int) {
        var parts = QueryParts(ranges: 2)
        #expect(parts.take(outstanding: outstanding) == nil)
    }
}
