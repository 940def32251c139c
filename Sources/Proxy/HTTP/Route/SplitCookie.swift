import HTTPWire
import Routing

/// The cookie that pins a client to one pool of a traffic split when its first request lacks the split key.
///
/// A session's first request has no session cookie yet, and only the pool that serves it knows the session. The cookie
/// stores the random split value rather than a pool, so weight changes move these clients like any others. It is not
/// forwarded to backends.
enum SplitCookie {
    private static let name: StaticString = "apus-split"
    private static let maxAge = 365 * 86_400

    /// Returns the cookie's value in a request, if any.
    static func value(in request: RequestView) -> UnsafeRawBufferPointer? {
        RequestValues.cookie(self.nameBytes, parser: request.parser, bytes: request.bytes)
    }

    /// Parses the cookie's value, or returns nil if it is invalid.
    static func parseSplitValue(_ value: UnsafeRawBufferPointer) -> UInt64? {
        value.count == 16 ? UInt64(String(decoding: value, as: UTF8.self), radix: 16) : nil
    }

    /// The cookie name, in static storage.
    static var nameBytes: UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(self.name)
    }

    /// Returns the response headers that set the cookie and keep it out of shared caches.
    static func headers(_ number: UInt64, for request: RequestView) -> [RawHeader] {
        let digits = String(number, radix: 16)
        let value = String(repeating: "0", count: 16 - digits.count) + digits
        let security = request.client.isSecure ? "; Secure" : ""
        let cookie = "\(self.name)=\(value); Path=/; Max-Age=\(self.maxAge); HttpOnly; SameSite=Lax\(security)"
        return [("Set-Cookie", Array(cookie.utf8)), ("Cache-Control", Array("private".utf8))]
    }
}
