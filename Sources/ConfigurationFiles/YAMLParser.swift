import CYAML

/// Builds the nodes of a single YAML document from the events of the system's libyaml. Tags are
/// ignored, because an option's type decides how its value is read.
///
/// No node is deeper than `depthMax`, even through aliases, so code may recurse over the result.
package struct YAMLParser {
    /// Why a text is refused. Lines count from 1.
    package struct Failure: Error {
        let line: Int
        let problem: String
    }

    private struct Event {
        let type: yaml_event_type_t
        let line: Int
        /// The anchor that a node defines, or that an alias refers to.
        var anchor: String?
        var scalar: YAMLNode.Scalar?
    }

    static let depthMax = 256

    private let parser: UnsafeMutablePointer<yaml_parser_t>
    private let input: UnsafeBufferPointer<UInt8>
    /// The latest complete node of each anchor.
    private var anchors: [String: YAMLNode] = [:]

    /// Returns nil if the text has no document. `text` must not be empty.
    package static func parse(_ text: String) throws(Failure) -> YAMLNode? {
        let parser = UnsafeMutablePointer<yaml_parser_t>.allocate(capacity: 1)
        defer { parser.deallocate() }
        guard yaml_parser_initialize(parser) == 1 else { throw outOfMemory }
        defer { yaml_parser_delete(parser) }
        yaml_parser_set_encoding(parser, YAML_UTF8_ENCODING)
        return try Array(text.utf8).withUnsafeBufferPointer { input throws(Failure) in
            yaml_parser_set_input_string(parser, input.baseAddress, input.count)
            var reader = YAMLParser(parser: parser, input: input)
            return try reader.document()
        }
    }

    private static let outOfMemory = Failure(line: 1, problem: "cannot be parsed: out of memory")

    /// A stream is: its start, then a start, a node and an end for each document, then its end.
    private mutating func document() throws(Failure) -> YAMLNode? {
        _ = try next()
        guard try next().type == YAML_DOCUMENT_START_EVENT else { return nil }
        let root = try node(next(), depth: 0)
        _ = try next()
        let following = try next()
        guard following.type == YAML_STREAM_END_EVENT else {
            throw Failure(
                line: following.line,
                problem: "is not YAML: but found another document; remove '---'")
        }
        return root
    }

    /// `depth` is the number of sequences and mappings around the node.
    private mutating func node(_ first: Event, depth: Int) throws(Failure) -> YAMLNode {
        if first.type == YAML_ALIAS_EVENT {
            guard let node = first.anchor.flatMap({ anchors[$0] }) else {
                throw Failure(line: first.line, problem: "is not YAML: found undefined alias")
            }
            try Self.check(depth: depth + node.height, line: first.line)
            return node
        }
        let node = YAMLNode(try content(first, depth: depth), line: first.line)
        if let anchor = first.anchor { anchors[anchor] = node }
        return node
    }

    private mutating func content(_ first: Event, depth: Int) throws(Failure) -> YAMLNode.Content {
        if let scalar = first.scalar { return .scalar(scalar) }
        try Self.check(depth: depth + 1, line: first.line)
        var children: [YAMLNode] = []
        var event = try next()
        while event.type != YAML_SEQUENCE_END_EVENT, event.type != YAML_MAPPING_END_EVENT {
            children.append(try node(event, depth: depth + 1))
            event = try next()
        }
        if first.type == YAML_SEQUENCE_START_EVENT { return .sequence(children) }
        let pairs = stride(from: 1, to: children.count, by: 2).map {
            (key: children[$0 - 1], value: children[$0])
        }
        try Self.checkUnique(pairs.map(\.key))
        return .mapping(pairs)
    }

    private static func check(depth: Int, line: Int) throws(Failure) {
        guard depth > depthMax else { return }
        throw Failure(line: line, problem: "is nested more than \(depthMax) levels deep")
    }

    /// Of several repeated keys, reports the first in alphabetical order.
    private static func checkUnique(_ keys: [YAMLNode]) throws(Failure) {
        var firstLines: [[UInt8]: Int] = [:]
        var repeated: (name: String, first: Int, second: Int)?
        for key in keys {
            guard let name = key.scalar?.text else { continue }
            if let first = firstLines[Array(name.utf8)] {
                if repeated.map({ name < $0.name }) ?? true { repeated = (name, first, key.line) }
            } else {
                firstLines[Array(name.utf8)] = key.line
            }
        }
        guard let (name, first, second) = repeated else { return }
        throw Failure(
            line: second,
            problem: "'\(name)' appears twice (first on line \(first)); merge the two")
    }

    private func next() throws(Failure) -> Event {
        var raw = yaml_event_t()
        guard yaml_parser_parse(parser, &raw) == 1 else { throw syntaxFailure }
        defer { yaml_event_delete(&raw) }
        var event = Event(type: raw.type, line: raw.start_mark.line + 1)
        let anchor: UnsafeMutablePointer<yaml_char_t>? =
            switch raw.type {
            case YAML_ALIAS_EVENT: raw.data.alias.anchor
            case YAML_SCALAR_EVENT: raw.data.scalar.anchor
            case YAML_SEQUENCE_START_EVENT: raw.data.sequence_start.anchor
            case YAML_MAPPING_START_EVENT: raw.data.mapping_start.anchor
            default: nil  // foreign enum
            }
        event.anchor = anchor.map { String(cString: $0) }
        if raw.type == YAML_SCALAR_EVENT {
            let scalar = raw.data.scalar
            let bytes = UnsafeBufferPointer(start: scalar.value, count: scalar.length)
            event.scalar = YAMLNode.Scalar(
                text: String(decoding: bytes, as: UTF8.self),
                isPlain: scalar.style == YAML_PLAIN_SCALAR_STYLE)
        }
        return event
    }

    /// The character at which the scanner has stopped, if no plain value may begin with it.
    private var reservedCharacter: Unicode.Scalar? {
        let state = parser.pointee
        guard state.error == YAML_SCANNER_ERROR, let byte = state.buffer.pointer?.pointee,
            state.problem.map({ String(cString: $0) })?.hasSuffix("start any token") == true
        else { return nil }
        return "%@`".utf8.contains(byte) ? Unicode.Scalar(byte) : nil
    }

    private var syntaxFailure: Failure {
        let state = parser.pointee
        guard let problem = state.problem else { return Self.outOfMemory }
        // An invalid character has an offset instead of a position.
        let linesBefore =
            state.error == YAML_READER_ERROR
            ? input.prefix(state.problem_offset).count { $0 == 0x0A } : state.problem_mark.line
        var text = "is not YAML: " + String(cString: problem)
        if let character = reservedCharacter {
            text += "; a value that begins with \(character) needs quotes"
        } else if state.error != YAML_READER_ERROR {
            let start = state.context == nil ? linesBefore : state.context_mark.line
            text += "; check the indentation, quotes and brackets from line \(start + 1) on, "
            text += "and quote values that contain [, {, * or ': '"
        }
        return Failure(line: linesBefore + 1, problem: text)
    }
}
