/// The path of a backend in the admin API, `/v1/pools/{pool}/backends/{backend}`.
///
/// Backend names can contain `:`, `/`, `%` and brackets. Encoding escapes everything except letters, digits and `-._~`.
/// Parsing accepts a literal `/`, because the backend name is the rest of the path.
struct BackendAdminAPIPath: Equatable {
    private static let prefix = "/v1/pools/"
    private static let backendsSegment = "/backends/"

    var pool: String
    var backend: String

    /// Creates a backend's admin API path without validating the pool and backend names.
    init(pool: String, backend: String) {
        self.pool = pool
        self.backend = backend
    }

    /// Parses a path, or returns nil if it is not a backend path.
    ///
    /// Throws ``AdminCommandBodyCodec/ParseError`` if the names are not percent-encoded UTF-8.
    init?(_ path: String) throws(AdminCommandBodyCodec.ParseError) {
        guard let (pool, backend) = Self.poolAndBackendSegments(of: path) else { return nil }
        guard let pool = AdminPathSegment.decoded(pool), let backend = AdminPathSegment.decoded(backend) else {
            throw AdminPathSegment.decodingError
        }
        self.init(pool: pool, backend: backend)
    }

    /// Whether a path has the form `/v1/pools/{pool}/backends/{backend}`, without validating the names.
    static func matches(_ path: String) -> Bool { poolAndBackendSegments(of: path) != nil }

    var encodedPath: String {
        Self.prefix + AdminPathSegment.encoded(pool) + Self.backendsSegment + AdminPathSegment.encoded(backend)
    }

    private static func poolAndBackendSegments(of path: String) -> (pool: Substring, backend: Substring)? {
        guard path.hasPrefix(prefix) else { return nil }
        let rest = path.dropFirst(prefix.count)
        guard let slash = rest.firstIndex(of: "/"), rest[slash...].hasPrefix(backendsSegment) else { return nil }
        let backend = rest[slash...].dropFirst(backendsSegment.count)
        return slash == rest.startIndex || backend.isEmpty ? nil : (rest[..<slash], backend)
    }
}
