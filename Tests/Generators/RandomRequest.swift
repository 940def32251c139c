package import ApusConfiguration
import Base
import HTTPWire
package import TestSupport

/// A random request aimed at a configuration's routes.
package struct RandomRequest: Sendable {
    package typealias Header = (name: String, value: String)

    package var method = "GET"
    /// Path and query.
    package var target = "/"
    package var host = "a.test"
    /// The headers that are the same in HTTP/1.1 and HTTP/2.
    package var headers: [Header] = []
    package var body: String?
    /// The requested upgrade protocol, if any.
    package var upgrade: String?

    private var query: [String] = []
    private var cookies: [String] = []

    /// Generates a request that usually matches one of the listener's routes.
    package init(for listener: Listener, _ generator: inout FuzzInputGenerator) {
        self.target = FuzzVocabulary.path(&generator)
        self.host = generator.element(FuzzVocabulary.hosts)
        if let route = listener.routes.isEmpty ? nil : generator.element(listener.routes) {
            self.satisfy(route, &generator)
            if generator.chance(85) { self.addCredentials(route, &generator) }
            self.requestUpgrade(route.allowedUpgradeProtocols ?? listener.allowedUpgradeProtocols, &generator)
        }
        self.addOthers(&generator)
        if !self.query.isEmpty { self.target += "?\(self.query.joined(separator: "&"))" }
        if !self.cookies.isEmpty { self.headers.append(("cookie", self.cookies.joined(separator: "; "))) }
        // Percent-encode everything except visible ASCII.
        self.target = self.target.utf8.reduce(into: "") { text, byte in
            text +=
                (0x21...0x7E).contains(byte)
                ? "\(UnicodeScalar(byte))" : "%\(String(byte >> 4, radix: 16))\(String(byte & 15, radix: 16))"
        }
    }

    // MARK: Conditions

    private mutating func satisfy(_ route: Route, _ generator: inout FuzzInputGenerator) {
        let match = route.match
        switch match.path {
        case .exact(let path): self.target = path
        case .startsWith(let start): self.target = start + generator.element(["", "a", "../a", "/a"])
        case .prefix(let path):
            self.target = generator.chance(50) ? path : (path == "/" ? "" : path) + FuzzVocabulary.path(&generator)
        case .regex(let regex): self.target = RandomRegex.match(regex, &generator)
        case nil: break
        }
        if !self.target.hasPrefix("/") { self.target = "/\(self.target)" }
        switch match.hosts.isEmpty ? nil : generator.element(match.hosts) {
        case .exact(let name): self.host = name
        case .wildcard(let suffix): self.host = "w.\(suffix)"
        case nil: break
        }
        if !match.methods.isEmpty { self.method = generator.element(match.methods) }
        for header in match.headers {
            if let value = Self.text(header.value, &generator) { self.headers.append((header.name, value)) }
        }
        for cookie in match.cookies {
            if let value = Self.text(cookie.value, &generator) { self.cookies.append("\(cookie.name)=\(value)") }
        }
        for parameter in match.query {
            if let value = Self.text(parameter.value, &generator) { self.query.append("\(parameter.name)=\(value)") }
        }
        if let body = match.body { self.satisfy(body, &generator) }
    }

    /// A value that satisfies a condition; nil if it must be absent.
    private static func text(_ value: Route.Value, _ generator: inout FuzzInputGenerator) -> String? {
        switch value {
        case .exact(let text): text
        case .prefix(let text): text + generator.element(FuzzVocabulary.segments)
        case .regex(let regex): RandomRegex.match(regex, &generator)
        case .present(let isPresent): isPresent ? generator.element(FuzzVocabulary.segments) : nil
        }
    }

    private mutating func satisfy(_ body: Route.Body, _ generator: inout FuzzInputGenerator) {
        if ["GET", "HEAD"].contains(self.method) { self.method = "POST" }
        let value: String =
            switch body.test {
            case .text(let text), .literal(let text), .prefix(let text): text
            case .regex(let regex): RandomRegex.match(regex, &generator)
            case .present: "a"
            }
        switch body.selector {
        case .whole: self.body = value
        case .form(let name):
            self.body = "\(name)=\(value)"
            self.headers.append(("content-type", "application/x-www-form-urlencoded"))
        case .json(let pointer):
            let isText = if case .literal = body.test { false } else { true }
            self.body = pointer.reversed().reduce(isText ? "\"\(value)\"" : value) {
                $1 == "0" ? "[\($0)]" : "{\"\($1)\": \($0)}"
            }
            self.headers.append(("content-type", "application/json"))
        }
    }

    // MARK: The client

    /// Adds Basic credentials, which are usually correct.
    private mutating func addCredentials(_ route: Route, _ generator: inout FuzzInputGenerator) {
        guard case .basicAuth(let passwords)? = route.authentication else { return }
        let known =
            passwords.usersFile == nil
            ? passwords.passwordHashesByUser.mapValues { _ in "p" } : FuzzEnvironment.passwords
        guard let user = known.keys.sorted().first, let password = known[user] else { return }
        let credentials = "\(user):\(generator.chance(90) ? password : "x")"
        let code = Base64.encodedString(of: Array(credentials.utf8))
        self.headers.append(("authorization", "Basic \(code)"))
    }

    private mutating func requestUpgrade(_ upgrades: [String], _ generator: inout FuzzInputGenerator) {
        guard !upgrades.isEmpty, self.body == nil, self.method == "GET", generator.chance(8) else { return }
        self.upgrade = generator.element(upgrades)
    }

    /// Adds a random mix of common and rare features.
    private mutating func addOthers(_ generator: inout FuzzInputGenerator) {
        if generator.chance(30) {
            self.headers.append(
                (
                    generator.element(FuzzVocabulary.names.filter { $0 != "cookie" }),
                    generator.element(["a", "b", "1", "*/*"])
                )
            )
        }
        if generator.chance(20) {
            self.cookies.append(
                "\(generator.element(FuzzVocabulary.names))=\(generator.element(FuzzVocabulary.segments))"
            )
        }
        if generator.chance(30) {
            self.query.append(generator.element(["a=1", "user=a%2Fb", "b", "x-a=%zz", "a=b&a=c"]))
        }
        if generator.chance(25) {
            self.headers.append(("accept-encoding", generator.element(["gzip", "zstd, gzip;q=0.5", "*", "identity"])))
        }
        if generator.chance(10) {
            self.headers.append(("origin", "https://a.test"))
            if generator.chance(50), self.body == nil {
                self.method = "OPTIONS"
                self.headers.append(("access-control-request-method", "POST"))
            }
        }
        if generator.chance(5) { self.method = generator.element(["HEAD", "POST", "DELETE", "PURGE", "TRACE"]) }
        if generator.chance(5) { self.target += generator.element(["/..", "/./a", ";x=1", "//", "/%2e%2e/a", "%2F"]) }
        if self.body == nil, ["POST", "PUT"].contains(self.method) || generator.chance(5) {
            self.body = String(repeating: "x", count: generator.element([0, 1, 20, 3_000, 70_000]))
        }
    }

    // MARK: On the wire

    /// The request's HTTP/2 header section.
    package var section: TestHeaderList {
        var headers = TestHeaderList([
            (":method", self.method), (":scheme", "http"), (":authority", self.host), (":path", self.target),
        ])
        for header in self.headers { headers.add(name: header.name, value: header.value) }
        return headers
    }

    /// The request serialized as HTTP/1.1.
    package func text(isChunked: Bool) -> String {
        var text = "\(self.method) \(self.target) HTTP/1.1\r\nHost: \(self.host)\r\n"
        for header in self.headers { text += "\(header.name): \(header.value)\r\n" }
        if let upgrade { text += "Connection: upgrade\r\nUpgrade: \(upgrade)\r\n" }
        guard let body else { return text + "\r\n" }
        guard isChunked else { return text + "Content-Length: \(body.utf8.count)\r\n\r\n\(body)" }
        let chunk = body.isEmpty ? "" : "\(String(body.utf8.count, radix: 16))\r\n\(body)\r\n"
        return text + "Transfer-Encoding: chunked\r\nTrailer: x-t\r\n\r\n\(chunk)0\r\nx-t: 1\r\n\r\n"
    }
}
