/// The path of a backend in the admin API, `/v1/pools/{pool}/backends/{backend}`.
///
/// Names of backends hold `:`, `/`, `%` and brackets. Written, all but letters, digits and `-._~` is percent-encoded; read, a
/// `/` may stand as it is, since the backend is all the rest of the path.
struct BackendPath: Equatable {
    private static let prefix = "/v1/pools/"
    private static let middle = "/backends/"

    var pool: String
    var backend: String

    /// Names that need not be valid ones.
    init(pool: String, backend: String) {
        self.pool = pool
        self.backend = backend
    }

    /// Reads a path; nil when it is of another form.
    ///
    /// Throws ``CommandBody/Problem`` when it is of this form, but its names are not percent-encoded UTF-8.
    init?(_ path: String) throws(CommandBody.Problem) {
        guard let (pool, backend) = Self.parts(of: path) else { return nil }
        guard let pool = PathName.decoded(pool), let backend = PathName.decoded(backend) else {
            throw PathName.problem
        }
        self.init(pool: pool, backend: backend)
    }

    /// Whether a path is of this form, whatever names it holds.
    static func matches(_ path: String) -> Bool { parts(of: path) != nil }

    var text: String {
        Self.prefix + PathName.encoded(pool) + Self.middle + PathName.encoded(backend)
    }

    private static func parts(of path: String) -> (pool: Substring, backend: Substring)? {
        guard path.hasPrefix(prefix) else { return nil }
        let rest = path.dropFirst(prefix.count)
        guard let slash = rest.firstIndex(of: "/"), rest[slash...].hasPrefix(middle) else { return nil }
        let backend = rest[slash...].dropFirst(middle.count)
        return slash == rest.startIndex || backend.isEmpty ? nil : (rest[..<slash], backend)
    }
}
