/// A number in an expression. Whole numbers keep all their digits for as long as they fit 64 bits.
enum TemplateNumber {
    /// The raw value is the symbol.
    enum Operator: String {
        case add = "+", subtract = "-", multiply = "*", divide = "/", remainder = "%"
    }

    case whole(Int64)
    case real(Double)

    /// Topic levels, properties and plain payloads are text, so text that spells a number is one.
    init?(_ value: FieldValue) {
        let parsed = value.kind == .opaque ? FieldValue(json: value.bytes) : value
        guard let parsed, parsed.isNumeric else { return nil }
        let text = parsed.string
        guard let number = Int64(text).map(Self.whole) ?? Double(text).map(Self.real) else {
            return nil
        }
        self = number
    }

    var double: Double {
        switch self {
        case .whole(let number): Double(number)
        case .real(let number): number
        }
    }

    /// Nil after an overflow or a division by zero.
    var value: FieldValue? {
        switch self {
        case .whole(let number): return FieldValue(.number, Array(String(number).utf8))
        case .real(let number):
            if let whole = Int64(exactly: number) { return Self.whole(whole).value }
            return number.isFinite ? FieldValue(.number, Array(String(number).utf8)) : nil
        }
    }

    func isLess(than other: TemplateNumber) -> Bool {
        if case .whole(let left) = self, case .whole(let right) = other { return left < right }
        return double < other.double
    }

    /// The decimal digits that a `Double` always preserves.
    private static let digitsMax = 15

    func rounded(_ rule: FloatingPointRoundingRule, digits: Int = 0) -> TemplateNumber {
        guard case .real(let number) = self else { return self }
        let scale = (0..<min(digits, Self.digitsMax)).reduce(1.0) { scale, _ in scale * 10 }
        return .real((number * scale).rounded(rule) / scale)
    }

    func applying(_ operation: Operator, _ other: TemplateNumber) -> TemplateNumber {
        if case .whole(let left) = self, case .whole(let right) = other {
            let rest = left.remainderReportingOverflow(dividingBy: right)
            let result: (partialValue: Int64, overflow: Bool) =
                switch operation {
                case .add: left.addingReportingOverflow(right)
                case .subtract: left.subtractingReportingOverflow(right)
                case .multiply: left.multipliedReportingOverflow(by: right)
                case .divide:
                    rest.partialValue == 0 ? left.dividedReportingOverflow(by: right) : (0, true)
                case .remainder: rest
                }
            if !result.overflow { return .whole(result.partialValue) }
        }
        return switch operation {
        case .add: .real(double + other.double)
        case .subtract: .real(double - other.double)
        case .multiply: .real(double * other.double)
        case .divide: .real(double / other.double)
        case .remainder: .real(double.truncatingRemainder(dividingBy: other.double))
        }
    }
}
