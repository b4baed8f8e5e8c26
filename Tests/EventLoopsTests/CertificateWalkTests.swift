import EventLoops
import Testing

@Suite("The check of open connections after a reload")
struct CertificateWalkTests {
    @Test("after each reload, one walk visits every cell once, from where it is")
    func overlappingReloads() {
        var walk = CertificateWalk()
        func reload(taking limit: Int) -> [Int32] {
            walk.begin()
            var cells: [Int32] = []
            while cells.count < limit, let cell = walk.takeCell(of: 4) { cells.append(cell) }
            return cells
        }
        #expect(reload(taking: 3) == [0, 1, 2])
        #expect(reload(taking: 2) == [3, 0])
        #expect(walk.isRunning)
        #expect(reload(taking: 9) == [1, 2, 3, 0])
        #expect(!walk.isRunning)
        #expect(reload(taking: 9) == [0, 1, 2, 3])
    }
}
