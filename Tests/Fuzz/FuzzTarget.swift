import Base

/// A component that receives untrusted bytes, with the properties that must hold for every input.
///
/// A crash ends the program, and the seed that is printed at the start reproduces it. A violated
/// property is returned as a message.
package struct FuzzTarget: Sendable {
    package var name: String
    package var what: String
    /// Valid inputs, from which mutated inputs are generated.
    package var corpus: [[UInt8]]
    /// Runs one input. Returns a description of the failure, or nil.
    package var run: @Sendable ([UInt8], inout SeededRandom) -> String?

    /// Runs `count` inputs generated from `seed`, starting at input number `first`. Returns the
    /// first failure with its input.
    package func feed(seed: UInt64, first: Int, count: Int) -> (failure: String, number: Int)? {
        for number in first..<(first + count) {
            var random = SeededRandom(seed: seed &+ UInt64(number) &* 0x9E37_79B9_7F4A_7C15)
            var mutator = InputMutator(random: random, corpus: corpus)
            let input = mutator.generate()
            random = mutator.random
            if let failure = run(input, &random) {
                let hex = input.map { String($0 >> 4, radix: 16) + String($0 & 15, radix: 16) }
                return ("\(failure)\ninput: \(hex.joined())", number)
            }
        }
        return nil
    }
}

/// The list of all fuzz targets. To add a target, put it in a file of its own and list it here.
package enum FuzzTable {
    package static var all: [FuzzTarget] {
        [
            PacketFuzzing.target, TopicFuzzing.target, WebSocketFuzzing.target,
            ProxyFuzzing.target, SessionFuzzing.target, LinkFuzzing.target,
            GossipFuzzing.target, RecordFuzzing.target, MosquittoDatabaseFuzzing.target,
            SparkplugFuzzing.target, HTTPFuzzing.target,
        ] + OperatorFileFuzzing.targets
    }
}
