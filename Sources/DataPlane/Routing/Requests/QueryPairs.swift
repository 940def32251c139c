/// Iterates over the raw parameters of a query string.
package struct QueryPairs {
    struct Pair {
        let name: UnsafeRawBufferPointer
        /// The raw parameter value; empty if the parameter has no `=`.
        let value: UnsafeRawBufferPointer
        /// The whole `name=value` pair.
        let whole: UnsafeRawBufferPointer
    }

    private let query: UnsafeRawBufferPointer
    private var position = 0

    /// Creates an iterator over a query, without its `?`.
    package init(_ query: UnsafeRawBufferPointer) {
        self.query = query
    }

    /// Returns the next parameter, or nil at the end.
    mutating func next() -> Pair? {
        while self.position < self.query.count {
            let start = self.position
            var end = start
            while end < self.query.count, self.query[end] != UInt8(ascii: "&") { end += 1 }
            self.position = end + 1
            guard end > start else { continue }
            let equals = self.query[start..<end].firstIndex(of: UInt8(ascii: "=")) ?? end
            return Pair(
                name: UnsafeRawBufferPointer(rebasing: self.query[start..<equals]),
                value: UnsafeRawBufferPointer(rebasing: self.query[min(equals + 1, end)..<end]),
                whole: UnsafeRawBufferPointer(rebasing: self.query[start..<end])
            )
        }
        return nil
    }

    /// Calls `body` with the decoded value of the first query parameter whose decoded name is `name`, or with nil if
    /// there is none.
    package func withFirstValue<Result>(named name: some Sequence<UInt8>, _ body: (UnsafeRawBufferPointer?) -> Result)
        -> Result
    {
        var pairs = self
        while let pair = pairs.next() {
            if QueryEncoding.withDecoded(pair.name, { $0.elementsEqual(name) }) {
                return QueryEncoding.withDecoded(pair.value, body)
            }
        }
        return body(nil)
    }

    /// Returns the query without the parameters whose decoded names are in `droppedNames`.
    package func queryString(without droppedNames: Set<[UInt8]>) -> [UInt8] {
        var (pairs, text): (Self, [UInt8]) = (self, [])
        while let pair = pairs.next() {
            if QueryEncoding.withDecoded(pair.name, { droppedNames.contains(Array($0)) }) { continue }
            if !text.isEmpty { text.append(UInt8(ascii: "&")) }
            text += pair.whole
        }
        return text
    }
}

/// Decodes names and values of a query as in forms (WHATWG URL standard, section 5.1): `+` is a space, and `%41` an `A`.
///
/// A broken escape stays as it is, as in browsers and most frameworks.
enum QueryEncoding {
    static func hasEscapes(_ text: UnsafeRawBufferPointer) -> Bool {
        text.contains { $0 == UInt8(ascii: "%") || $0 == UInt8(ascii: "+") }
    }

    /// Calls `body` with a query name or value after decoding `+` and percent escapes.
    static func withDecoded<Result>(
        _ text: UnsafeRawBufferPointer,
        _ body: (UnsafeRawBufferPointer) -> Result
    ) -> Result {
        guard self.hasEscapes(text) else { return body(text) }
        return withUnsafeTemporaryAllocation(byteCount: text.count, alignment: 1) { decoded in
            var (count, position) = (0, 0)
            while position < text.count {
                var byte = text[position]
                position += 1
                if byte == UInt8(ascii: "+") {
                    byte = UInt8(ascii: " ")
                } else if byte == UInt8(ascii: "%"), position + 2 <= text.count,
                    let high = URLEncodedFormScanner.hexValue(text[position]),
                    let low = URLEncodedFormScanner.hexValue(text[position + 1])
                {
                    position += 2
                    byte = high << 4 | low
                }
                decoded[count] = byte
                count += 1
            }
            return body(UnsafeRawBufferPointer(rebasing: decoded[..<count]))
        }
    }
}
