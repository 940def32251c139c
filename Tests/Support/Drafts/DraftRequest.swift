package import ApusConfiguration
import Base
import HTTPWire

/// A random request aimed at a configuration's routes.
package struct RandomRequest: Sendable {
    package typealias Header = (name: String, value: String)

    package var method = "GET"
    /// Path and query.
    package var target = "/"
    package var host = "a.test"
    /// The headers that are the same in HTTP/1.1 and HTTP/2.
    package var fields: [Header] = []
    package var body: String?
    /// The requested upgrade protocol, if any.
    package var upgrade: String?

    private var query: [String] = []
    private var cookies: [String] = []

    /// Generates a request that usually matches one of the listener's routes.
    package init(for listener: Listener, _ maker: inout FuzzInputGenerator) {
        self.target = FuzzVocabulary.path(&maker)
        self.host = maker.element(FuzzVocabulary.hosts)
        if let route = listener.routes.isEmpty ? nil : maker.element(listener.routes) {
            self.fit(route, &maker)
            if maker.chance(85) { self.prove(route, &maker) }
            self.ask(route.upgrades ?? listener.upgrades, &maker)
        }
        self.addOthers(&maker)
        if !self.query.isEmpty { self.target += "?\(self.query.joined(separator: "&"))" }
        if !self.cookies.isEmpty { self.fields.append(("cookie", self.cookies.joined(separator: "; "))) }
        // Percent-encode everything except visible ASCII.
        self.target = self.target.utf8.reduce(into: "") { text, byte in
            text +=
                (0x21...0x7E).contains(byte)
                ? "\(UnicodeScalar(byte))" : "%\(String(byte >> 4, radix: 16))\(String(byte & 15, radix: 16))"
        }
    }

    // MARK: Conditions

    private mutating func fit(_ route: Route, _ maker: inout FuzzInputGenerator) {
        let match = route.match
        switch match.path {
        case .exact(let path): self.target = path
        case .prefix(let path): self.target = maker.chance(50) ? path : (path == "/" ? "" : path) + FuzzVocabulary.path(&maker)
        case .regex(let expression): self.target = RandomRegex.match(expression, &maker)
        case nil: break
        }
        if !self.target.hasPrefix("/") { self.target = "/\(self.target)" }
        switch match.hosts.isEmpty ? nil : maker.element(match.hosts) {
        case .exact(let name): self.host = name
        case .wildcard(let suffix): self.host = "w.\(suffix)"
        case nil: break
        }
        if !match.methods.isEmpty { self.method = maker.element(match.methods) }
        for header in match.headers {
            if let value = Self.text(header.value, &maker) { self.fields.append((header.name, value)) }
        }
        for cookie in match.cookies {
            if let value = Self.text(cookie.value, &maker) { self.cookies.append("\(cookie.name)=\(value)") }
        }
        for parameter in match.query {
            if let value = Self.text(parameter.value, &maker) { self.query.append("\(parameter.name)=\(value)") }
        }
        if let body = match.body { self.fit(body, &maker) }
    }

    /// A value that satisfies a condition; nil if it must be absent.
    private static func text(_ value: Route.Value, _ maker: inout FuzzInputGenerator) -> String? {
        switch value {
        case .exact(let text): text
        case .prefix(let text): text + maker.element(FuzzVocabulary.segments)
        case .regex(let expression): RandomRegex.match(expression, &maker)
        case .present(let isPresent): isPresent ? maker.element(FuzzVocabulary.segments) : nil
        }
    }

    private mutating func fit(_ body: Route.Body, _ maker: inout FuzzInputGenerator) {
        if ["GET", "HEAD"].contains(self.method) { self.method = "POST" }
        let value: String =
            switch body.test {
            case .text(let text), .literal(let text), .prefix(let text): text
            case .regex(let expression): RandomRegex.match(expression, &maker)
            case .present: "a"
            }
        switch body.place {
        case .whole: self.body = value
        case .form(let name):
            self.body = "\(name)=\(value)"
            self.fields.append(("content-type", "application/x-www-form-urlencoded"))
        case .json(let pointer):
            let isText = if case .literal = body.test { false } else { true }
            self.body = pointer.reversed().reduce(isText ? "\"\(value)\"" : value) {
                $1 == "0" ? "[\($0)]" : "{\"\($1)\": \($0)}"
            }
            self.fields.append(("content-type", "application/json"))
        }
    }

    // MARK: The client

    /// Adds Basic credentials, which are usually correct.
    private mutating func prove(_ route: Route, _ maker: inout FuzzInputGenerator) {
        guard case .password(let passwords)? = route.authentication else { return }
        let known = passwords.file == nil ? passwords.users.mapValues { _ in "p" } : FuzzEnvironment.passwords
        guard let user = known.keys.sorted().first, let password = known[user] else { return }
        let proof = "\(user):\(maker.chance(90) ? password : "x")"
        let code = Base64.text(of: Array(proof.utf8))
        self.fields.append(("authorization", "Basic \(code)"))
    }

    private mutating func ask(_ upgrades: [String], _ maker: inout FuzzInputGenerator) {
        guard !upgrades.isEmpty, self.body == nil, self.method == "GET", maker.chance(8) else { return }
        self.upgrade = maker.element(upgrades)
    }

    /// Adds a random mix of common and rare features.
    private mutating func addOthers(_ maker: inout FuzzInputGenerator) {
        if maker.chance(30) {
            self.fields.append(
                (maker.element(FuzzVocabulary.names.filter { $0 != "cookie" }), maker.element(["a", "b", "1", "*/*"]))
            )
        }
        if maker.chance(20) { self.cookies.append("\(maker.element(FuzzVocabulary.names))=\(maker.element(FuzzVocabulary.segments))") }
        if maker.chance(30) { self.query.append(maker.element(["a=1", "user=a%2Fb", "b", "x-a=%zz", "a=b&a=c"])) }
        if maker.chance(25) {
            self.fields.append(("accept-encoding", maker.element(["gzip", "zstd, gzip;q=0.5", "*", "identity"])))
        }
        if maker.chance(10) {
            self.fields.append(("origin", "https://a.test"))
            if maker.chance(50), self.body == nil {
                self.method = "OPTIONS"
                self.fields.append(("access-control-request-method", "POST"))
            }
        }
        if maker.chance(5) { self.method = maker.element(["HEAD", "POST", "DELETE", "PURGE", "TRACE"]) }
        if maker.chance(5) { self.target += maker.element(["/..", "/./a", ";x=1", "//", "/%2e%2e/a", "%2F"]) }
        if self.body == nil, ["POST", "PUT"].contains(self.method) || maker.chance(5) {
            self.body = String(repeating: "x", count: maker.element([0, 1, 20, 3_000, 70_000]))
        }
    }

    // MARK: On the wire

    /// The request's HTTP/2 header section.
    package var section: TestHeaderList {
        var fields = TestHeaderList([
            (":method", self.method), (":scheme", "http"), (":authority", self.host), (":path", self.target),
        ])
        for field in self.fields { fields.add(name: field.name, value: field.value) }
        return fields
    }

    /// The request serialized as HTTP/1.1.
    package func text(isChunked: Bool) -> String {
        var text = "\(self.method) \(self.target) HTTP/1.1\r\nHost: \(self.host)\r\n"
        for field in self.fields { text += "\(field.name): \(field.value)\r\n" }
        if let upgrade { text += "Connection: upgrade\r\nUpgrade: \(upgrade)\r\n" }
        guard let body else { return text + "\r\n" }
        guard isChunked else { return text + "Content-Length: \(body.utf8.count)\r\n\r\n\(body)" }
        let chunk = body.isEmpty ? "" : "\(String(body.utf8.count, radix: 16))\r\n\(body)\r\n"
        return text + "Transfer-Encoding: chunked\r\nTrailer: x-t\r\n\r\n\(chunk)0\r\nx-t: 1\r\n\r\n"
    }
}
