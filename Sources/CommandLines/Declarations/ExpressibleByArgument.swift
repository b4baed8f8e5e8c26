/// A value that one word of a command line spells. If an option is repeated, the last word wins.
package protocol ExpressibleByArgument: ParameterValue {
    init?(argument: String)
}

extension ExpressibleByArgument {
    package static var absent: Self? { nil }
    package static var isRepeating: Bool { false }
    package static var allValueStrings: [String] { [] }

    package static func parse(_ word: String, after earlier: Self?) -> Self? {
        Self(argument: word)
    }
}

extension ExpressibleByArgument where Self: LosslessStringConvertible {
    package init?(argument: String) { self.init(argument) }

    package var defaultValueDescription: String { description }
}

extension ExpressibleByArgument where Self: CaseIterable & RawRepresentable<String> {
    package init?(argument: String) { self.init(rawValue: argument) }

    package static var allValueStrings: [String] { allCases.map(\.rawValue) }
    package var defaultValueDescription: String { rawValue }
}

extension String: ExpressibleByArgument {}
extension Bool: ExpressibleByArgument {}
extension Double: ExpressibleByArgument {}
extension Int: ExpressibleByArgument {}
extension UInt8: ExpressibleByArgument {}
extension UInt16: ExpressibleByArgument {}
extension UInt32: ExpressibleByArgument {}
extension UInt64: ExpressibleByArgument {}
