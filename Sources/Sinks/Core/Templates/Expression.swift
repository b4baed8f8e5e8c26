import Base

/// The value of a placeholder, or one side of a comparison. It has no loops.
///
/// An expression has no value if a field is missing, or an operand has the wrong type. Null passes
/// through arithmetic and functions.
indirect enum Expression: Sendable {
    case field(MessageField)
    case literal(FieldValue)
    /// `a ?? b`: the second replaces a first that is missing or null.
    case fallback(Expression, Expression)
    case arithmetic(Expression, TemplateNumber.Operator, Expression)
    case choice(Condition, Expression, Expression)
    case call(TemplateFunction, [Expression])

    /// The field, if the expression is one, with or without a literal fallback.
    var field: MessageField? {
        if case .fallback(let first, .literal) = self { return first.field }
        return if case .field(let field) = self { field } else { nil }
    }

    func uses(_ wanted: MessageField) -> Bool {
        switch self {
        case .field(let field): field == wanted
        case .literal: false
        case .fallback(let left, let right), .arithmetic(let left, _, let right):
            left.uses(wanted) || right.uses(wanted)
        case .choice(let condition, let yes, let no):
            condition.uses(wanted) || yes.uses(wanted) || no.uses(wanted)
        case .call(_, let arguments): arguments.contains { $0.uses(wanted) }
        }
    }

    func value(_ fields: inout MessageFields) -> FieldValue? {
        switch self {
        case .field(let field): return fields.value(of: field)
        case .literal(let value): return value
        case .fallback(let first, let second):
            if let value = first.value(&fields), value.kind != .null { return value }
            let value = second.value(&fields)
            if value?.kind != .null { fields.hasContent = true }
            return value
        case .choice(let condition, let yes, let no):
            fields.hasContent = true
            return (condition.holds(&fields) ? yes : no).value(&fields)
        case .arithmetic(let left, let operation, let right):
            guard let left = left.value(&fields), let right = right.value(&fields) else {
                return nil
            }
            if left.kind == .null || right.kind == .null { return .null }
            guard let left = TemplateNumber(left), let right = TemplateNumber(right) else {
                return nil
            }
            return left.applying(operation, right).value
        case .call(let function, let expressions):
            let arguments = expressions.compactMap { $0.value(&fields) }
            guard arguments.count == expressions.count, fields.spend(function.cost(arguments))
            else { return nil }
            if arguments.contains(where: { $0.kind == .null }) { return .null }
            return function.apply(arguments, at: fields.message.time)
        }
    }
}
