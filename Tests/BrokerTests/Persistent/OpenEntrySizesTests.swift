import Base
import Broker
import TestKit
import Testing

@Suite("The sizes of unacknowledged entries")
struct OpenEntrySizesTests {
    @Test("the table agrees with a dictionary in any order of use", arguments: Seed.series(3))
    func agreesWithDictionary(seed: Seed) {
        var random = SeededRandom(seed: seed.value)
        var table = OpenEntrySizes()
        var model: [UInt64: Int] = [:]
        var next: UInt64 = 0
        for step in 0..<5_000 {
            let isOrdered = random.chance(percent: 80)
            let any = next - UInt64(random.below(Int(min(next, 200)) + 1))
            if random.chance(percent: step % 1_000 < 400 ? 80 : 25) {
                next += 1
                table.insert(isOrdered ? next : any, size: step)
                model[isOrdered ? next : any] = step
            } else {
                let sequence = isOrdered ? model.keys.min() ?? any : any
                let size = table.remove(sequence)
                #expect(size == model.removeValue(forKey: sequence), "step \(step)")
            }
            #expect(table.isEmpty == model.isEmpty)
        }
    }
}
