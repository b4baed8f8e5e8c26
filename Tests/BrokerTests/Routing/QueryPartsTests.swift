import Broker
import Testing

struct QueryPartsTests {
    @Test("ranges fill the parts of a topic's question in the order of their answers")
    func inOrder() {
        var parts = QueryParts(ranges: 2)
        #expect(parts.count == 3)
        #expect(parts.take(outstanding: 1) == 1)
        #expect(parts.take(outstanding: 0) == 2)
    }

    @Test("more or fewer ranges than were thought of void the answers", arguments: [0, 2])
    func otherRanges(outstanding: Int) {
        var parts = QueryParts(ranges: 2)
        #expect(parts.take(outstanding: outstanding) == nil)
    }
}
