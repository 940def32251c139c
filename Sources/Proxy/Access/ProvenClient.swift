import Routing

/// A field as it is written; services and applications may have names of users in other encodings than UTF-8.
typealias FieldLine = (name: String, value: [UInt8])

struct ProvenClient: Sendable {
    /// The user's name for the access log; empty where the proof has none.
    var user = ""
    /// Fields by which backends hear it.
    var lines = ProvenLines.none

    init() {}

    init(user: String, lines: [FieldLine]) {
        self.user = user
        self.lines = ProvenLines(lines)
    }

    /// The client that fields tell of, one of which may have the user's name: the first that ends as `Remote-User`,
    /// `X-authentik-username` or `X-User-Id` do, or else as `X-Auth-Request-Email`.
    ///
    /// Others may have secrets, such as a token for the backend. `fallback`: The name without such a field.
    init(_ lines: [FieldLine], fallback: String = "") {
        self.lines = ProvenLines(lines)
        func value(_ endings: String...) -> String? {
            let line = lines.first { line in
                let name = line.name.lowercased().replacing("_", with: "-")
                return !line.value.isEmpty && endings.contains { name.hasSuffix($0) }
            }
            return line.map { String(decoding: $0.value, as: UTF8.self) }
        }
        self.user = value("user", "username", "user-name", "user-id", "userid") ?? value("email") ?? fallback
    }
}

/// What one request has shown, and has proven, of who sent it.
///
/// On a site with a sign-in each request has that, so it is part of the exchange itself and not of its ``ExchangeExtras``.
struct RequestIdentity {
    /// What was taken out of the request's head.
    var cookies = SignInCookies()
    /// The identity headers, if the request's host or its authentication adds to those of the listener.
    var fields: ProvenFields?
    /// The user's name, once it is proven; empty where there is none.
    var user = ""

    /// Makes it ready for the exchange's next request.
    mutating func forget() {
        self.cookies.removeAll()
        (self.fields, self.user) = (nil, "")
    }
}
