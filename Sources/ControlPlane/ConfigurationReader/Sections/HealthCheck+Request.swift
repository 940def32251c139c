import ApusConfiguration
import Base

// Parses the request and expected response of HTTP health checks.

extension HealthCheck {
    static func readRequest(_ section: ConfigurationSection) -> Request {
        var request = Request()
        request.method = section.read("method", default: request.method, readMethod)
        request.path = section.read("path", default: request.path, readPath)
        request.host = section.readOptional("host", readHost)
        for key in ["path", "host"] { section.field(key)?.warnAboutLiteralVariables() }
        request.headers = section.read("headers", default: []) { $0.parseHeaderLines(for: .healthCheck) }
        request.expectedStatuses = section.statuses("expected_statuses", limit: 500) ?? request.expectedStatuses
        request.drainStatuses = section.statuses("drain_statuses", limit: 500) ?? []
        let canPass: Bool = request.expectedStatuses.joined().contains { status in
            !request.drainStatuses.contains { $0.contains(status) }
        }
        if !canPass, !request.expectedStatuses.isEmpty {
            section.field("drain_statuses")?.reportWarning(
                "includes every expected status, so no check can pass; narrow it or change 'expected_statuses'"
            )
        }
        request.expectedBody = section.readOptional("expect", readContent)
        if request.method == "HEAD" {
            section.field("expect")?.reportError("a response to HEAD has no body; remove it or change 'method'")
        }
        return request
    }

    private static func readMethod(_ field: ConfigurationValue) -> String? {
        let expected = "a method such as GET or HEAD"
        let method = field.text(expecting: expected) {
            NameSyntax.isHTTPToken($0) && $0.utf8.count <= 32 && $0 != "CONNECT"
        }
        guard let method else { return nil }
        guard method == method.uppercased() else {
            field.reportExpected(expected, remedy: "methods are uppercase: \(method.uppercased())")
            return nil
        }
        return method
    }

    /// Parses the expected content of a response: a string, or a mapping with `hex` or `regex`.
    static func readContent(_ field: ConfigurationValue) -> Content? {
        guard case .mapping(let entries) = field.value else { return readPayload(field).map(Content.bytes) }
        guard let section = ConfigurationSection(field, PoolKeys.expectedBody) else { return nil }
        guard entries.count == 1 else {
            field.reportError("must have exactly one of 'hex' and 'regex'")
            return nil
        }
        guard let expression = section.field("regex") else { return readPayload(field).map(Content.bytes) }
        return expression.parseRegex(isFullMatch: false).map(Content.regex)
    }

    private static func readPath(_ field: ConfigurationValue) -> String? {
        let expected = "a path such as /health"
        guard let path = field.text(expecting: expected) else { return nil }
        guard path.hasPrefix("/"), NameSyntax.isVisibleASCII(path), !path.contains("#") else {
            field.reportExpected(expected, remedy: "it must begin with / and contain no spaces or #")
            return nil
        }
        return path
    }

    /// Parses a Host header value, with an optional port.
    static func readHost(_ field: ConfigurationValue) -> String? {
        field.text(expecting: "a host such as app.example or app.example:8000") { host in
            NameSyntax.isDomain(host) || (try? Endpoint(host, for: .connecting))?.isNetworkAddress == true
                || host.hasPrefix("[") && host.hasSuffix("]") && ScopedIPAddress(v6: host.dropFirst().dropLast()) != nil
        }
    }
}

extension Endpoint {
    fileprivate var isNetworkAddress: Bool {
        if case .unix = self { false } else { true }
    }
}
