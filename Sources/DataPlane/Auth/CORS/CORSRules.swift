import HTTPWire

/// A CORS policy (Fetch standard) and the serialized response headers that express it.
package struct CORSRules: Sendable, Equatable {
    /// The CORS response headers.
    ///
    /// They are stripped from backend responses when the proxy handles CORS.
    package static let responseHeaderNames = [
        "access-control-allow-origin", "access-control-allow-credentials", "access-control-expose-headers",
        "access-control-allow-methods", "access-control-allow-headers", "access-control-max-age",
    ]

    /// The allowed origins; nil allows all.
    private let allowedOrigins: [CORSOriginPattern]?
    private let allowsCredentials: Bool
    // The lines that are the same for all requests; empty if their setting is.
    private let allowMethodsLine: [UInt8]
    private let allowHeadersLine: [UInt8]
    private let exposeHeadersLine: [UInt8]
    private let maxAgeLine: [UInt8]

    /// Creates a CORS policy.
    ///
    /// - Parameters:
    ///   - allowedOrigins: The allowed origins; nil allows all.
    ///   - allowedMethods: The allowed methods; empty allows all.
    ///   - allowedHeaders: The allowed request headers; empty allows all.
    ///   - exposedHeaders: The response headers that scripts may read beyond the safelisted ones.
    ///   - allowsCredentials: Whether browsers may send credentials. Ignored if all origins are allowed.
    ///   - maxAgeSeconds: The preflight cache time in seconds; nil uses the browser's default.
    package init(
        allowedOrigins: [CORSOriginPattern]?,
        allowedMethods: [String] = [],
        allowedHeaders: [String] = [],
        exposedHeaders: [String] = [],
        allowsCredentials: Bool = false,
        maxAgeSeconds: Int? = nil
    ) {
        func line(_ name: String, _ values: [String]) -> [UInt8] {
            values.isEmpty ? [] : Array("Access-Control-\(name): \(values.joined(separator: ", "))\r\n".utf8)
        }
        self.allowedOrigins = allowedOrigins
        self.allowsCredentials = allowsCredentials
        self.allowMethodsLine = line("Allow-Methods", allowedMethods)
        self.allowHeadersLine = line("Allow-Headers", allowedHeaders)
        self.exposeHeadersLine = line("Expose-Headers", exposedHeaders)
        self.maxAgeLine = line("Max-Age", maxAgeSeconds.map { ["\($0)"] } ?? [])
    }

    /// The CORS headers for a response to a request with this optional `Origin`.
    package func responseHeaders(forOrigin origin: UnsafeRawBufferPointer?) -> [UInt8] {
        var lines: [UInt8] = allowOriginHeaders(for: origin)
        let isAllowed = !lines.isEmpty
        if allowedOrigins != nil { lines.append(literal: "Vary: Origin\r\n") }
        if isAllowed { lines += exposeHeadersLine }
        return lines
    }

    /// The headers of a preflight response.
    ///
    /// - Parameters:
    ///   - origin: The request's `Origin`.
    ///   - method: Its `Access-Control-Request-Method`.
    ///   - names: Its `Access-Control-Request-Headers`, if any.
    /// - Returns: The headers. If they do not allow the request, the browser does not send it.
    package func preflightHeaders(
        forOrigin origin: UnsafeRawBufferPointer,
        requestedMethod method: UnsafeRawBufferPointer,
        requestedHeaders names: UnsafeRawBufferPointer?
    ) -> [UInt8] {
        var lines: [UInt8] = allowOriginHeaders(for: origin)
        if !lines.isEmpty {
            lines += allowMethodsLine
            if allowMethodsLine.isEmpty { lines.appendHeader("Access-Control-Allow-Methods", method) }
            lines += allowHeadersLine
            if allowHeadersLine.isEmpty, let names { lines.appendHeader("Access-Control-Allow-Headers", names) }
            lines += maxAgeLine
        }
        lines.append(literal: "Vary: Origin, Access-Control-Request-Method, Access-Control-Request-Headers\r\n")
        return lines
    }

    /// Returns the lines that admit an origin, or none, with room for the usual further lines.
    private func allowOriginHeaders(for origin: UnsafeRawBufferPointer?) -> [UInt8] {
        var lines: [UInt8] = []
        lines.reserveCapacity(512)
        guard let allowedOrigins else {
            lines.append(literal: "Access-Control-Allow-Origin: *\r\n")
            return lines
        }
        guard let origin, allowedOrigins.contains(where: { $0.matches(origin) }) else { return lines }
        lines.appendHeader("Access-Control-Allow-Origin", origin)
        if allowsCredentials { lines.append(literal: "Access-Control-Allow-Credentials: true\r\n") }
        return lines
    }
}
