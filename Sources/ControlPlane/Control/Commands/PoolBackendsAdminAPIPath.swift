/// The admin API path `/v1/pools/{pool}/backends`, percent-encoded by ``AdminPathSegment``.
enum PoolBackendsAdminAPIPath {
    private static let prefix = "/v1/pools/"
    private static let suffix = "/backends"

    /// Whether a path has the form `/v1/pools/{pool}/backends`, without validating the pool name.
    static func matches(_ path: String) -> Bool { poolSegment(of: path) != nil }

    static func encodedPath(forPool pool: String) -> String { prefix + AdminPathSegment.encoded(pool) + suffix }

    /// Extracts and percent-decodes the pool name from a backend list path.
    static func poolName(in path: String) throws(AdminCommandBodyCodec.ParseError) -> String {
        guard let name = poolSegment(of: path).flatMap(AdminPathSegment.decoded) else {
            throw AdminPathSegment.decodingError
        }
        return name
    }

    private static func poolSegment(of path: String) -> Substring? {
        guard path.hasPrefix(prefix), path.hasSuffix(suffix) else { return nil }
        let name = path.dropFirst(prefix.count).dropLast(suffix.count)
        return name.isEmpty || name.contains("/") ? nil : name
    }
}
