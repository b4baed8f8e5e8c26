import Base
import Policy

/// Resolves a SenML pack (RFC 8428), so that each record has its whole name, unit, time and value.
enum SenML {
    /// A smaller time is relative to the present.
    private static let absoluteTimeMin = Double(1 << 28)
    /// Each record repeats the base fields, so they are bounded.
    private static let baseBytesMax = 512

    /// Nil if the value is not a pack. Records without a value are omitted.
    static func resolve(_ pack: FieldValue, at now: WallTime) -> FieldValue? {
        guard pack.kind == .array, pack.childCount <= MessageFields.itemsMax else { return nil }
        var base: [String: FieldValue] = [:]
        var records: [String] = []
        for (_, record) in pack.children {
            guard record.kind == .object else { return nil }
            let own = Dictionary(record.children.map { ($0.name, $0.value) }) { $1 }
            for name in ["bn", "bt", "bu", "bv", "bs"] { base[name] = own[name] ?? base[name] }
            guard base.values.allSatisfy({ $0.bytes.count <= baseBytesMax }) else { return nil }
            func sum(_ name: String) -> TemplateNumber {
                [base["b" + name], own[name]].compactMap { $0.flatMap(TemplateNumber.init) }
                    .reduce(.whole(0)) { $0.applying(.add, $1) }
            }
            guard ["v", "s", "t"].allSatisfy({ own[$0]?.isNumeric != false }) else { return nil }
            var values: [JSONText.Member] = ["vs", "vb", "vd"].map { ($0, own[$0]?.compact) }
            for name in ["v", "s"] where own[name] != nil {
                values.append((name, sum(name).value?.string))
            }
            guard values.contains(where: { $0.json != nil }) else { continue }
            var time = sum("t")
            if time.double < absoluteTimeMin {
                time = time.applying(.add, .real(Double(now.milliseconds) / 1_000))
            }
            let name: String = (base["bn"]?.string ?? "") + (own["n"]?.string ?? "")
            let unit = own["u"] ?? base["bu"]
            records.append(
                JSONText.object(
                    [("n", name.quotedForJSON), ("u", unit?.compact), ("t", time.value?.string)]
                        + values))
        }
        return FieldValue(.array, Array(JSONText.array(records).utf8))
    }
}
