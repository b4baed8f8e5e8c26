/// One header field.
package struct HTTPField: Equatable, Sendable {
    /// In a request, the name is in lower case.
    package let name: String
    /// In a request, U+FFFD stands for bytes that are not UTF-8.
    package let value: String

    package init(_ name: String, _ value: String) {
        self.name = name
        self.value = value
    }
}

extension [HTTPField] {
    /// The values of a request's fields with this name, in order. `name` must be in lower case.
    package func values(_ name: String) -> [String] {
        compactMap { $0.name == name ? $0.value : nil }
    }

    /// These values as one list (RFC 9110, 5.3), or nil if there is none.
    package subscript(name: String) -> String? {
        var list: String?
        for field in self where field.name == name {
            list = list.map { $0 + ", " + field.value } ?? field.value
        }
        return list
    }
}
