/// Builds message heads without the intermediate strings and arrays of interpolation and `+`.
extension [UInt8] {
    package mutating func append(bytes: UnsafeRawBufferPointer) { self.append(contentsOf: bytes) }

    package mutating func append(literal: StaticString) { self.append(bytes: UnsafeRawBufferPointer(literal)) }

    package mutating func append(text: String) { text.withBytes { self.append(bytes: $0) } }

    /// Appends an HTTP/1.1 status line; a nil `phrase` selects the standard one.
    package mutating func appendStatusLine(_ status: Int, _ phrase: StaticString? = nil) {
        self.append(literal: "HTTP/1.1 ")
        self.append(text: String(status))
        self.append(Octet.space)
        self.append(literal: phrase ?? ReasonPhrase.forStatus(status))
        self.append(literal: "\r\n")
    }

    /// Appends a header line, whose name and value must not contain CR or LF.
    package mutating func appendHeader(_ name: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer) {
        self.append(bytes: name)
        self.append(Octet.colon)
        self.append(Octet.space)
        self.append(bytes: value)
        self.append(Octet.carriageReturn)
        self.append(Octet.lineFeed)
    }

    package mutating func appendHeader(_ name: StaticString, _ value: UnsafeRawBufferPointer) {
        self.appendHeader(UnsafeRawBufferPointer(name), value)
    }

    package mutating func appendHeader(_ name: StaticString, text: String) {
        text.withBytes { self.appendHeader(name, $0) }
    }
}

extension String {
    /// Calls `body` with the UTF-8 bytes, without copying them.
    @inlinable
    package func withBytes<Result>(_ body: (UnsafeRawBufferPointer) -> Result) -> Result {
        var text: String = self
        return text.withUTF8 { body(UnsafeRawBufferPointer($0)) }
    }
}
