import Base
package import HTTPWire

/// Fixtures shared by several test modules.
package enum Sample {
    /// Parses a request's head, and calls a closure with the parser and the bytes; nil when the head is rejected.
    package static func withRequest<Result>(
        _ text: String,
        _ body: (HeadParser, UnsafeRawBufferPointer) throws -> Result
    ) rethrows -> Result? {
        let parser = HeadParser()
        let bytes = Array(text.utf8)
        return try bytes.withUnsafeBytes { raw in
            let outcome = parser.parseRequest(raw, limits: HeadLimits(headerSize: 65_536, headerCount: 200))
            guard case .complete = outcome else { return nil }
            return try body(parser, raw)
        }
    }

    /// Builds a request head from these parts and parses it.
    package static func withRequest<Result>(
        line: String = "GET / HTTP/1.1",
        host: String = "example.com",
        headers: [String] = [],
        _ body: (HeadParser, UnsafeRawBufferPointer) throws -> Result
    ) rethrows -> Result? {
        let head = ([line, "Host: \(host)"] + headers).joined(separator: "\r\n") + "\r\n\r\n"
        return try self.withRequest(head, body)
    }
}

extension FastRandomGenerator {
    /// A random element.
    package mutating func element<Element>(_ elements: [Element]) -> Element {
        elements[self.nextIntBelow(elements.count)]
    }

    /// Returns true with a probability of `percent` percent.
    package mutating func chance(_ percent: Int) -> Bool { self.nextIntBelow(100) < percent }
}

/// Calls a closure with a string's UTF-8 bytes.
package func withBytes<Result>(_ text: String, _ body: (UnsafeRawBufferPointer) throws -> Result) rethrows -> Result {
    try Array(text.utf8).withUnsafeBytes(body)
}

/// Decodes optional UTF-8 bytes.
package func text(_ bytes: UnsafeRawBufferPointer?) -> String? {
    bytes.map { String(decoding: $0, as: UTF8.self) }
}
