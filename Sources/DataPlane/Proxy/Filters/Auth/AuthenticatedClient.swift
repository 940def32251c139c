import HTTPWire
import Routing

struct AuthenticatedClient: Sendable {
    /// The user name for the access log, or empty if the credential has none.
    var userName = ""
    /// The identity headers sent to the backend.
    var identityHeaders = IdentityHeaderLines.none

    /// The approximate memory that the identity takes; each header is also held in its serialized form.
    var byteCount: Int {
        self.identityHeaders.headers.reduce(384 + self.userName.utf8.count) { $0 + 320 + 2 * $1.value.count }
    }

    init() {}

    init(userName: String, identityHeaders: [RawHeader]) {
        self.userName = userName
        if !identityHeaders.isEmpty { self.identityHeaders = IdentityHeaderLines(identityHeaders) }
    }

    /// Creates an authenticated client from the headers that describe the user to the backend.
    ///
    /// The user name comes from the first header named like `Remote-User`, `X-authentik-username` or `X-User-Id`, then
    /// one like `X-Auth-Request-Email`, then `fallback`. Other headers are not used, because the name is logged and
    /// they may hold secrets.
    init(_ lines: [RawHeader], fallback: String = "") {
        func firstHeaderValue(_ nameSuffixes: [StaticString]) -> String? {
            let line = lines.first { line in
                !line.value.isEmpty
                    && line.name.withBytes { name in nameSuffixes.contains { Self.name(name, endsIn: $0) } }
            }
            return line.map { String(decoding: $0.value, as: UTF8.self) }
        }
        let name: String? = firstHeaderValue(Self.userNameSuffixes) ?? firstHeaderValue(["email"])
        self.init(userName: name ?? fallback, identityHeaders: lines)
    }

    private static let userNameSuffixes: [StaticString] = [
        "user", "username", "user-name", "user_name", "user-id", "user_id", "userid",
    ]

    private static func name(_ name: UnsafeRawBufferPointer, endsIn suffix: StaticString) -> Bool {
        let end = UnsafeRawBufferPointer(rebasing: name.suffix(suffix.utf8CodeUnitCount))
        return ASCII.equals(end, lowercase: UnsafeRawBufferPointer(suffix))
    }
}
