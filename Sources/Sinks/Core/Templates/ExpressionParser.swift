/// Parses a `Condition` or an `Expression` by recursive descent. From the tightest, the operators
/// are `* / %`, `+ -`, `??`, comparisons, `not`, `and` and `or`.
struct ExpressionParser {
    /// Includes negations and parentheses, and so bounds the recursion too.
    static let testsMax = 64

    private static let comparisons: KeyValuePairs<String, [Condition.Order]> = [
        "==": [.equal], "=": [.equal], "!=": [.less, .greater, .unordered],
        "<>": [.less, .greater, .unordered], "<=": [.less, .equal], ">=": [.greater, .equal],
        "<": [.less], ">": [.greater],
    ]

    var reader: ExpressionReader
    private var testCount = 0
    private var operationCount = 0

    init(reader: ExpressionReader) { self.reader = reader }

    static func parse(_ text: String) throws(DefinitionError) -> Condition.Test {
        var parser = ExpressionParser(reader: ExpressionReader(ArraySlice(text.utf8)))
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
        let start = reader
        guard reader.take("(") else { return try comparison(of: operand()) }
        do {
            let inner = try alternatives()
            try reader.require(")")
            return inner
        } catch {
            // The parenthesis may begin arithmetic instead.
            reader = start
            guard let test = try? comparison(of: operand()) else { throw error }
            return test
        }
    }

    private mutating func comparison(
        of left: Expression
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
        var values: [Expression] = []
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

    // MARK: Expressions

    mutating func operand() throws(DefinitionError) -> Expression {
        let first = try arithmetic([[.add, .subtract], [.multiply, .divide, .remainder]])
        guard reader.take("??") else { return first }
        try countOperation()
        return .fallback(first, try operand())
    }

    /// Bounds the recursion too.
    private mutating func countOperation() throws(DefinitionError) {
        operationCount += 1
        guard operationCount > Self.testsMax else { return }
        throw DefinitionError(
            "has more than \(Self.testsMax) operations in one expression", "shorten it")
    }

    /// `levels` are the operators, with those that bind most loosely first.
    private mutating func arithmetic(_ levels: ArraySlice<[TemplateNumber.Operator]>)
        throws(DefinitionError) -> Expression
    {
        guard let operators = levels.first else { return try factor() }
        var left = try arithmetic(levels.dropFirst())
        while let operation = operators.first(where: { reader.take($0.rawValue) }) {
            try countOperation()
            left = .arithmetic(left, operation, try arithmetic(levels.dropFirst()))
        }
        return left
    }

    private mutating func factor() throws(DefinitionError) -> Expression {
        if let value = reader.literal() { return .literal(value) }
        if reader.take("${") {
            let field = try reader.field()
            try reader.require("}")
            return .field(field)
        }
        if reader.take("-") {
            try countOperation()
            return .arithmetic(
                .literal(FieldValue(.number, Array("0".utf8))), .subtract, try factor())
        }
        guard let name = reader.callName() else { return .field(try reader.field()) }
        try countOperation()
        let result = try name.isEmpty ? operand() : name == "if" ? choice() : call(name)
        try reader.require(")")
        return result
    }

    private mutating func choice() throws(DefinitionError) -> Expression {
        let condition = Condition(try alternatives())
        try reader.require(",")
        let yes = try operand()
        return .choice(condition, yes, try reader.take(",") ? operand() : .literal(.null))
    }

    private mutating func call(_ name: String) throws(DefinitionError) -> Expression {
        guard let function = TemplateFunction(rawValue: name) else {
            throw DefinitionError(
                "has the unknown function \(name.excerpt)",
                DefinitionError.suggest(
                    ["if"] + TemplateFunction.allCases.map(\.rawValue), for: name))
        }
        var arguments: [Expression] = []
        repeat { arguments.append(try operand()) } while reader.take(",")
        let counts = function.argumentCounts
        guard counts.contains(arguments.count) else {
            let more = counts.count > 1 ? " to \(counts.upperBound)" : ""
            throw DefinitionError(
                "has \(arguments.count) arguments for \(name)", "give \(counts.lowerBound)\(more)")
        }
        return .call(function, arguments)
    }
}
