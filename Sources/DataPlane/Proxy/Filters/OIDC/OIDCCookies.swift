import HTTPWire
import Routing

/// A request's OIDC cookies, which are removed from its head before any other processing.
struct OIDCCookies: Sendable {
    /// The name prefix of OIDC cookies.
    ///
    /// Browsers accept `__Host-` cookies only over TLS, and only for the exact host that sets them.
    private static let cookieNamePrefix: StaticString = "__Host-apus-id-"
    /// The maximum number of OIDC cookies processed per request.
    ///
    /// Browsers keep up to 180 cookies per site.
    private static let maxCookieCount = 200

    /// The OIDC cookies in `Cookie` header syntax, with their common name prefix removed.
    private var cookieBytes: [UInt8] = []

    subscript(name: String) -> [UInt8]? { self.withValue(of: name) { Array($0) } }

    /// Calls `body` with the value of the named cookie, or returns nil if the cookie is absent.
    func withValue<Result>(of name: String, _ body: (UnsafeRawBufferPointer) -> Result?) -> Result? {
        self.cookieBytes.withUnsafeBytes { list in
            var (pairs, name) = (CookiePairs(list), name)
            while let pair = pairs.next() {
                if name.withUTF8({ pair.hasName(UnsafeRawBufferPointer($0)) }) { return body(pair.value) }
            }
            return nil
        }
    }

    private mutating func add(_ pair: CookiePairs.Pair) {
        self.cookieBytes += UnsafeRawBufferPointer(rebasing: pair.text[Self.cookieNamePrefix.utf8CodeUnitCount...])
        self.cookieBytes.append(UInt8(ascii: ";"))
    }

    /// Removes all cookies, keeping the storage for the next request.
    mutating func removeAll() { if !self.cookieBytes.isEmpty { self.cookieBytes.removeAll(keepingCapacity: true) } }

    /// Returns the remainder of each cookie name that has the given prefix.
    func cookieNameSuffixes(after namePrefix: String) -> [String] {
        self.cookieBytes.withUnsafeBytes { list in
            var (pairs, names) = (CookiePairs(list), [String]())
            while names.count < Self.maxCookieCount, let name = pairs.next()?.name {
                guard name.starts(with: namePrefix.utf8) else { continue }
                names.append(String(decoding: name.dropFirst(namePrefix.utf8.count), as: UTF8.self))
            }
            return names
        }
    }

    /// Returns a `Set-Cookie` header.
    ///
    /// A lifetime of 0 deletes the cookie.
    static func setCookieHeader(_ name: String, _ value: [UInt8], maxAgeSeconds: UInt64) -> RawHeader {
        (
            "Set-Cookie",
            "\(self.cookieNamePrefix)\(name)=".utf8 + value
                + "; Path=/; Max-Age=\(maxAgeSeconds); Secure; HttpOnly; SameSite=Lax".utf8
        )
    }

    private static func isOIDCCookie(_ pair: CookiePairs.Pair) -> Bool {
        pair.text.starts(
            with: UnsafeRawBufferPointer(self.cookieNamePrefix)
        )
    }

    /// Stores a request's OIDC cookies, and returns the edit that removes them, or nil if it has none.
    mutating func extract(from request: RequestView, reusing buffer: inout [UInt8]) -> RequestHeadEdit? {
        let (parser, raw) = (request.parser, request.headBytes)
        var lines: ByteRange?
        for index in 0..<parser.headerCount where parser.header(index).knownHeader == .cookie {
            let field = parser.header(index)
            lines = ByteRange(from: lines?.offset ?? field.line.offset, to: field.line.end)
            var pairs = CookiePairs(field.value.slice(of: raw))
            while let pair = pairs.next() {
                if Self.isOIDCCookie(pair) { self.add(pair) }
            }
        }
        guard let lines, !self.cookieBytes.isEmpty else { return nil }
        Self.writeNonOIDCCookies(in: lines, of: parser, raw, separator: "; ", to: &buffer)
        // If separating the cookies with "; " made the header longer than the original, use ";" so that the head stays
        // within its size limit.
        if buffer.count > lines.count {
            Self.writeNonOIDCCookies(in: lines, of: parser, raw, separator: ";", to: &buffer)
        }
        return RequestHeadEdit(range: lines, replacement: buffer)
    }

    /// Rewrites the header lines with a single `Cookie` header that holds only the non-OIDC cookies.
    private static func writeNonOIDCCookies(
        in lines: ByteRange,
        of parser: HeadParser,
        _ rawHead: UnsafeRawBufferPointer,
        separator: StaticString,
        to buffer: inout [UInt8]
    ) {
        buffer.removeAll(keepingCapacity: true)
        func add(_ bytes: UnsafeRawBufferPointer) { buffer += bytes }
        func add(_ text: StaticString) {
            add(UnsafeRawBufferPointer(text))
        }
        for index in 0..<parser.headerCount {
            let field = parser.header(index)
            if field.knownHeader != .cookie, field.line.offset >= lines.offset, field.line.end <= lines.end {
                add(field.line.slice(of: rawHead))
            }
        }
        var hasOthers = false
        for index in 0..<parser.headerCount where parser.header(index).knownHeader == .cookie {
            var pairs = CookiePairs(parser.header(index).value.slice(of: rawHead))
            while let pair = pairs.next() {
                guard !self.isOIDCCookie(pair) else { continue }
                if hasOthers { add(separator) } else { add("Cookie: ") }
                add(pair.text)
                hasOthers = true
            }
        }
        if hasOthers { add("\r\n") }
    }
}
