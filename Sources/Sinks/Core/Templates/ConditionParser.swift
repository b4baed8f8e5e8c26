/// Parses a `Condition` by recursive descent. `not` binds tightest, then `and`, then `or`.
struct ConditionParser {
    /// Includes negations and parentheses, and so bounds the recursion too.
    static let testsMax = 64

    private static let comparisons: KeyValuePairs<String, [Condition.Order]> = [
        "==": [.equal], "=": [.equal], "!=": [.less, .greater, .unordered],
        "<>": [.less, .greater, .unordered], "<=": [.less, .equal], ">=": [.greater, .equal],
        "<": [.less], ">": [.greater],
    ]

    private var reader: ExpressionReader
    private var testCount = 0

    static func parse(_ text: String) throws(DefinitionError) -> Condition.Test {
        var parser = ConditionParser(reader: ExpressionReader(ArraySlice(text.utf8)))
        let test = try parser.alternatives()
        guard parser.reader.isAtEnd else { throw parser.reader.expected("'and' or 'or'") }
        return test
    }

    private mutating func alternatives() throws(DefinitionError) -> Condition.Test {
        var any: [Condition.Test] = []
        repeat {
            var all: [Condition.Test] = []
            repeat { all.append(try test()) } while reader.take("and") || reader.take("&&")
            any.append(all.count == 1 ? all[0] : .all(all))
        } while reader.take("or") || reader.take("||")
        return any.count == 1 ? any[0] : .any(any)
    }

    private mutating func test() throws(DefinitionError) -> Condition.Test {
        testCount += 1
        guard testCount <= Self.testsMax else {
            throw DefinitionError(
                "has more than \(Self.testsMax) parts", "shorten it, for example with in (…)")
        }
        if reader.take("not") || reader.take("!") { return .not(try test()) }
        if reader.take("exists") { return .exists(try operand()) }
        guard reader.take("(") else { return try comparison(of: operand()) }
        let inner = try alternatives()
        try reader.require(")")
        return inner
    }

    private mutating func comparison(
        of left: Condition.Operand
    ) throws(DefinitionError) -> Condition.Test {
        for (symbol, accepted) in Self.comparisons where reader.take(symbol) {
            return .compare(left, accepted: accepted, [try operand()])
        }
        if reader.take("contains") { return .contains(left, Array(try literal().bytes)) }
        if reader.take("matches") {
            return .matches(left, filter: Array(try TopicText.filter(literal().string).utf8))
        }
        guard reader.take("in") else {
            throw reader.expected("==, !=, <, <=, >, >=, in, contains or matches")
        }
        try reader.require("(")
        var values: [Condition.Operand] = []
        repeat { values.append(.literal(try literal())) } while reader.take(",")
        try reader.require(")")
        return .compare(left, accepted: [.equal], values)
    }

    private mutating func literal() throws(DefinitionError) -> FieldValue {
        guard let value = reader.literal() else {
            throw reader.expected("a number or a text in quotes")
        }
        return value
    }

    private mutating func operand() throws(DefinitionError) -> Condition.Operand {
        if let value = reader.literal() { return .literal(value) }
        let hasBraces = reader.take("${")
        let field = try reader.field()
        if hasBraces { try reader.require("}") }
        return .field(field)
    }
}
