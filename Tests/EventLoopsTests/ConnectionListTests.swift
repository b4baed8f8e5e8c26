import Base
import EventLoops
import Testing

@Suite("The lists of connections to serve")
struct ConnectionListTests {
    @Test("entries keep their order while the list grows and is served in slices")
    func order() {
        var random = SeededRandom(seed: 1)
        var list = ConnectionList()
        var model: [UInt64] = []
        for round in 0..<400 {
            for _ in 0..<random.below(round % 100 < 40 ? 150 : 10) {
                let value = random.next()
                list.append(ConnectionID(rawValue: value))
                model.append(value)
            }
            let done = min(random.below(100), model.count)
            list.removeFirst(done)
            model.removeFirst(done)
            var entries: [UInt64] = []
            for position in 0..<list.count { entries.append(list[position].rawValue) }
            #expect(entries == model, "round \(round)")
        }
    }
}
