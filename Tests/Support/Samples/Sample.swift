import Base
package import HTTPWire

/// Objects that tests of several modules need at their beginning.
package enum Sample {
    /// Parses a request's head, and calls a closure with the parser and the bytes; nil when the head is refused.
    package static func withRequest<Result>(
        _ text: String,
        _ body: (HeadParser, UnsafeRawBufferPointer) throws -> Result
    ) rethrows -> Result? {
        let parser = HeadParser()
        let bytes = Array(text.utf8)
        return try bytes.withUnsafeBytes { raw in
            let outcome = parser.parseRequest(raw, limits: HeadLimits(headerSize: 65_536, headerFields: 200))
            guard case .complete = outcome else { return nil }
            return try body(parser, raw)
        }
    }

    /// The same with a head of these parts.
    package static func withRequest<Result>(
        line: String = "GET / HTTP/1.1",
        host: String = "example.com",
        fields: [String] = [],
        _ body: (HeadParser, UnsafeRawBufferPointer) throws -> Result
    ) rethrows -> Result? {
        let head = ([line, "Host: \(host)"] + fields).joined(separator: "\r\n") + "\r\n\r\n"
        return try self.withRequest(head, body)
    }
}

extension FastGenerator {
    /// One of several things.
    package mutating func element<Element>(_ elements: [Element]) -> Element { elements[self.below(elements.count)] }

    /// True in this many of a hundred cases.
    package mutating func chance(_ percent: Int) -> Bool { self.below(100) < percent }
}

/// Runs a closure with the bytes of a text.
package func withBytes<Result>(_ text: String, _ body: (UnsafeRawBufferPointer) throws -> Result) rethrows -> Result {
    try Array(text.utf8).withUnsafeBytes(body)
}

/// The text that bytes are.
package func text(_ bytes: UnsafeRawBufferPointer?) -> String? {
    bytes.map { String(decoding: $0, as: UTF8.self) }
}
