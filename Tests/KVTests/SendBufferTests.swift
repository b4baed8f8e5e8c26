import Base
import KV
import Testing

struct SendBufferTests {
    @Test("a block enlarged by a burst releases its memory when it is emptied")
    func largeBlock() {
        let block = SendBuffer().block(to: WorkerAddress(node: NodeID(1), worker: WorkerIndex(0)))
        let keepsMemory = [RangeLimits.keptBytesMax, RangeLimits.keptBytesMax + 1].map { count in
            block.bytes.append([UInt8](repeating: 1, count: count))
            let memory = block.bytes.bytes.baseAddress
            block.empty()
            return block.bytes.bytes.baseAddress == memory
        }
        #expect(keepsMemory == [true, false])
        #expect(block.bytes.count == 0)
    }

    @Test("a large block is taken in order, in parts that contain whole frames")
    func inParts() {
        let sendBuffer = SendBuffer()
        let address = WorkerAddress(node: NodeID(1), worker: WorkerIndex(2))
        // Six frames of 15 bytes and one of 105.
        for number in UInt8(0)..<7 {
            sendBuffer.send(.delivery, to: address) {
                $0.append([UInt8](repeating: number, count: number == 4 ? 100 : 10))
            }
        }
        var parts: [[UInt8]] = []
        var isEmpty = false
        while !isEmpty, parts.count < 10 {
            isEmpty = sendBuffer.block(to: address).takeFront(40) { bytes in
                var numbers: [UInt8] = []
                let isWhole = SendBuffer.forEachFrame(in: bytes) { _, body in
                    numbers.append(body.unsafeLoad(as: UInt8.self))
                }
                #expect(isWhole)
                parts.append(numbers)
            }
        }
        #expect(parts == [[0, 1], [2, 3], [4], [5, 6]])
    }
}
