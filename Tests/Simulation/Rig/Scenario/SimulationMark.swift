import Base

/// What a run can reach: a `CoverageMark` of the product, a `WorkloadMark`, a `Trait` that has
/// made a difference, or an action on a tenant that was carried out under load.
package struct SimulationMark: Hashable, Sendable, CustomStringConvertible {
    package static let all: [SimulationMark] =
        CoverageMark.allCases.map { SimulationMark($0) } + Trait.allCases.map { SimulationMark($0) }
        + Fault.Kind.allCases.filter(\.concernsTenant).map { SimulationMark($0) }
        + WorkloadMark.allCases.map { SimulationMark($0) }

    package let description: String

    init(_ mark: some RawRepresentable<String>) { description = mark.rawValue }

    package init?(named name: String) {
        guard let known = Self.all.first(where: { $0.description == name }) else { return nil }
        self = known
    }
}
