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
        self.identityHeaders = IdentityHeaderLines(identityHeaders)
    }

    /// Creates an authenticated client from the headers that describe the user to the backend.
    ///
    /// The user name comes from the first header named like `Remote-User`, `X-authentik-username` or `X-User-Id`, then
    /// one like `X-Auth-Request-Email`, then `fallback`. Other headers are not used, because the name is logged and
    /// they may hold secrets.
    init(_ lines: [RawHeader], fallback: String = "") {
        self.identityHeaders = IdentityHeaderLines(lines)
        func firstHeaderValue(_ nameSuffixes: String...) -> String? {
            let line = lines.first { line in
                let name = line.name.lowercased().replacing("_", with: "-")
                return !line.value.isEmpty && nameSuffixes.contains { name.hasSuffix($0) }
            }
            return line.map { String(decoding: $0.value, as: UTF8.self) }
        }
        self.userName =
            firstHeaderValue("user", "username", "user-name", "user-id", "userid") ?? firstHeaderValue("email")
            ?? fallback
    }
}
