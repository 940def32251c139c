import HTTPWire
import Routing

/// The cookie by which clients keep to their pool of a split that were assigned before they had its key.
///
/// An application knows a session only where it began, and the first request of a session does not have its cookie yet. The cookie has
/// the number that was drawn, and no pool: so a change of weights moves its clients as it moves all others.
/// Backends do not get it, like those of sticky sessions.
enum SplitCookie {
    private static let name: StaticString = "apus-split"
    private static let maxAge = 365 * 86_400

    /// What a client has shown; nil where it has no such cookie.
    static func value(in request: RequestView) -> UnsafeRawBufferPointer? {
        RequestValues.cookie(self.nameBytes, parser: request.parser, bytes: request.bytes)
    }

    /// The number in a cookie; nil where it has none.
    static func number(_ value: UnsafeRawBufferPointer) -> UInt64? {
        value.count == 16 ? UInt64(String(decoding: value, as: UTF8.self), radix: 16) : nil
    }

    /// Its name, which never goes away.
    static var nameBytes: UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(self.name)
    }

    /// The fields of an answer by which a client gets its number, and no shared cache hands that to others.
    static func fields(_ number: UInt64, for request: RequestView) -> [FieldLine] {
        let digits = String(number, radix: 16)
        let value = String(repeating: "0", count: 16 - digits.count) + digits
        let security = request.client.isSecure ? "; Secure" : ""
        let cookie = "\(self.name)=\(value); Path=/; Max-Age=\(self.maxAge); HttpOnly; SameSite=Lax\(security)"
        return [("Set-Cookie", Array(cookie.utf8)), ("Cache-Control", Array("private".utf8))]
    }
}
