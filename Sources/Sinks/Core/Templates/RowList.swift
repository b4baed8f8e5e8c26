/// The `forEach` of a destination: an array in the message, each element of which becomes one row.
struct RowList: Sendable {
    let template: Template

    /// The expression may stand in `${…}`.
    init(_ text: String) throws(DefinitionError) {
        template = try Template(text.hasPrefix("${") ? text : "${\(text)}")
        guard template.isSingleField else {
            throw DefinitionError("is not one expression", "write it like payload.readings")
        }
    }

    /// Null has no elements.
    func elements(_ fields: inout MessageFields) throws(TemplateError) -> [FieldValue] {
        guard let list = template.placeholders[0].expression.value(&fields)?.parsed,
            list.kind == .array || list.kind == .null
        else {
            throw TemplateError(
                "forEach finds no array in the message" + (fields.obstacle.map { ": " + $0 } ?? ""))
        }
        guard list.childCount <= MessageFields.itemsMax else {
            throw TemplateError("forEach finds more than \(MessageFields.itemsMax) elements")
        }
        return list.children.map(\.value)
    }
}
