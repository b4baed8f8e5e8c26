/// The edit distance between two words, used for "did you mean" suggestions. An insertion, a
/// deletion, a substitution and a transposition of adjacent characters each cost 1.
package enum EditDistance {
    /// Longer words are not compared, because the cost is quadratic in their length.
    static let longestWord = 128

    package static func between(_ left: String, _ right: String) -> Int {
        let left = Array(left.lowercased().utf8)
        let right = Array(right.lowercased().utf8)
        guard left.count <= longestWord, right.count <= longestWord else { return .max }
        var before = [Int](repeating: 0, count: right.count + 1)
        var above = Array(0...right.count)
        for row in 0..<left.count {
            var current = [row + 1]
            for column in 0..<right.count {
                let change = above[column] + (left[row] == right[column] ? 0 : 1)
                var best = min(change, above[column + 1] + 1, current[column] + 1)
                if row > 0, column > 0, left[row] == right[column - 1],
                    left[row - 1] == right[column]
                {
                    best = min(best, before[column - 1] + 1)
                }
                current.append(best)
            }
            before = above
            above = current
        }
        return above[right.count]
    }

    /// Returns the closest word, provided that its distance is at most a third of the word length.
    package static func closest(to word: String, in words: some Sequence<String>) -> String? {
        var best: (word: String, distance: Int)?
        for candidate in words {
            let distance = between(word, candidate)
            if distance <= max(1, min(candidate.utf8.count, word.utf8.count) / 3),
                distance < best?.distance ?? .max
            {
                best = (candidate, distance)
            }
        }
        return best?.word
    }
}
