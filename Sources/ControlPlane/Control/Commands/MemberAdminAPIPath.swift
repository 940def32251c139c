/// The admin API path `/v1/members/{member}`, percent-encoded by ``AdminPathSegment``.
enum MemberAdminAPIPath {
    private static let prefix = "/v1/members/"

    /// Whether a path has the form `/v1/members/{member}`, without validating the member name.
    static func matches(_ path: String) -> Bool { path.hasPrefix(prefix) && path.count > prefix.count }

    static func encodedPath(forMember name: String) -> String { prefix + AdminPathSegment.encoded(name) }

    static func memberName(in path: String) throws(AdminCommandBodyCodec.ParseError) -> String {
        guard let name = AdminPathSegment.decoded(path.dropFirst(prefix.count)) else {
            throw AdminPathSegment.decodingError
        }
        return name
    }
}
