import Base
import Testing

@Suite("Returning empty chunks")
struct EmptyChunkTests {
    @Test("a slab shrinks around its elements, and grows again")
    func slab() {
        var slab = Slab<Int>()
        var cells = (0..<10_000).map { (index: slab.insert($0), value: $0) }
        let full = slab.byteCount
        for cell in cells where cell.value % 3_000 != 0 { slab.remove(cell.index) }
        cells.removeAll { $0.value % 3_000 != 0 }
        for _ in 0..<2 { slab.releaseEmptyChunks() }
        let shrunk = slab.byteCount
        cells += (10_000..<22_000).map { (slab.insert($0), $0) }
        let values = cells.map { slab[pointer: $0.index].pointee }
        #expect(shrunk == full / 8)
        #expect(values == cells.map(\.value))
    }

    @Test("an arena shrinks around its blocks, and grows again")
    func arena() {
        var arena = BlockArena()
        func size(_ value: Int) -> Int { 8 + value % 1_500 }
        func make(_ value: Int) -> (handle: UInt32, value: Int) {
            let handle = arena.allocate(size(value))
            arena[handle].storeBytes(of: value, as: Int.self)
            return (handle, value)
        }
        var blocks = (0..<10_000).map { make($0) }
        for block in blocks where block.value != 5_000 {
            arena.free(block.handle, size(block.value))
        }
        for _ in 0..<2 { arena.releaseEmptyChunks() }
        let shrunk = arena.byteCount
        blocks = [blocks[5_000]] + (10_000..<22_000).map { make($0) }
        let values = blocks.map { arena[$0.handle].load(as: Int.self) }
        #expect(shrunk == 3 * BlockArena.blockBytesMax, "the first, the last and the used chunk")
        #expect(values == blocks.map(\.value))
    }
}
