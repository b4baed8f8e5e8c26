import Base

extension SeededRandom {
    mutating func pick<Value>(_ values: [Value]) -> Value { values[below(values.count)] }

    mutating func pick<Value>(_ count: Int, of values: [Value]) -> [Value] {
        Array(values.shuffled(using: &self).prefix(count))
    }
}
