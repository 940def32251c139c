import HTTPWire
import Routing

/// The cookie that keeps a client on one pool of a traffic split if its first request lacked the value that the split hashes.
///
/// For example, a split by session cookie assigns a new client at random, and only the chosen pool then knows the
/// session. This cookie stores the random number rather than the pool, so weight changes still apply. It is not
/// forwarded to backends.
enum TrafficSplitCookie {
    private static let name: StaticString = "apus-split"
    private static let maxAgeSeconds = 365 * 86_400

    /// Returns the value of a request's traffic split cookie, if any.
    static func value(in request: RequestView) -> UnsafeRawBufferPointer? {
        RequestValueLookup.cookie(self.nameBytes, parser: request.parser, bytes: request.headBytes)
    }

    /// Parses the value of the traffic split cookie, or returns nil if it is invalid.
    static func parseSplitValue(_ value: UnsafeRawBufferPointer) -> UInt64? {
        value.count == 16 ? UInt64(String(decoding: value, as: UTF8.self), radix: 16) : nil
    }

    /// The name of the traffic split cookie, in static storage.
    static var nameBytes: UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(self.name)
    }

    /// Returns the response headers that set the traffic split cookie.
    static func setCookieHeaders(_ splitValue: UInt64, for request: RequestView) -> [RawHeader] {
        let digits = String(splitValue, radix: 16)
        let value = String(repeating: "0", count: 16 - digits.count) + digits
        let security = request.client.isSecure ? "; Secure" : ""
        let cookie = "\(self.name)=\(value); Path=/; Max-Age=\(self.maxAgeSeconds); HttpOnly; SameSite=Lax\(security)"
        return [("Set-Cookie", Array(cookie.utf8))]
    }
}
