/// A CORS policy (Fetch standard) and the response headers that express it.
package struct CORSRules: Sendable, Equatable {
    /// A response header.
    package typealias Line = (name: String, value: String)

    /// The CORS response headers.
    ///
    /// They are stripped from backend responses when the proxy handles CORS.
    package static let responseHeaderNames = [
        "access-control-allow-origin", "access-control-allow-credentials", "access-control-expose-headers",
        "access-control-allow-methods", "access-control-allow-headers", "access-control-max-age",
    ]

    /// The allowed origins; nil allows all.
    private let allowedOrigins: [CORSOriginPattern]?
    private let allowedMethods: [String]
    private let allowedHeaders: [String]
    private let exposedHeaders: [String]
    private let allowsCredentials: Bool
    private let maxAgeSeconds: Int?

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
        self.allowedOrigins = allowedOrigins
        self.allowedMethods = allowedMethods
        self.allowedHeaders = allowedHeaders
        self.exposedHeaders = exposedHeaders
        self.allowsCredentials = allowsCredentials && allowedOrigins != nil
        self.maxAgeSeconds = maxAgeSeconds
    }

    /// The CORS headers for a response to a request with this optional `Origin`.
    package func responseHeaders(forOrigin origin: [UInt8]?) -> [Line] {
        var lines = allowOriginHeaders(for: origin)
        let isAllowed = !lines.isEmpty
        if allowedOrigins != nil { lines.append(("Vary", "Origin")) }
        if isAllowed, !exposedHeaders.isEmpty {
            lines.append(("Access-Control-Expose-Headers", exposedHeaders.joined(separator: ", ")))
        }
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
        forOrigin origin: [UInt8],
        requestedMethod method: [UInt8],
        requestedHeaders names: [UInt8]?
    ) -> [Line] {
        var lines = allowOriginHeaders(for: origin)
        if !lines.isEmpty {
            let wanted = String(decoding: method, as: UTF8.self)
            lines.append(
                (
                    "Access-Control-Allow-Methods",
                    allowedMethods.isEmpty ? wanted : allowedMethods.joined(separator: ", ")
                )
            )
            if !allowedHeaders.isEmpty {
                lines.append(("Access-Control-Allow-Headers", allowedHeaders.joined(separator: ", ")))
            } else if let names {
                lines.append(("Access-Control-Allow-Headers", String(decoding: names, as: UTF8.self)))
            }
            if let maxAgeSeconds { lines.append(("Access-Control-Max-Age", "\(maxAgeSeconds)")) }
        }
        lines.append(("Vary", "Origin, Access-Control-Request-Method, Access-Control-Request-Headers"))
        return lines
    }

    private func allowOriginHeaders(for origin: [UInt8]?) -> [Line] {
        guard let allowedOrigins else { return [("Access-Control-Allow-Origin", "*")] }
        guard let origin, allowedOrigins.contains(where: { $0.matches(origin) }) else { return [] }
        let allowed: Line = ("Access-Control-Allow-Origin", String(decoding: origin, as: UTF8.self))
        return allowsCredentials ? [allowed, ("Access-Control-Allow-Credentials", "true")] : [allowed]
    }
}
