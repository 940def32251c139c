import NIOHTTP1

/// A request to an endpoint of this target.
struct ControlRequest: Sendable {
    var method: HTTPMethod
    /// The path as the client wrote it, percent-encoded and without a query.
    var path: String
    /// What follows the `?` behind it, percent-encoded; empty without one.
    var query: String
    var headers: HTTPHeaders
    var body: [UInt8] = []
    /// Why the client may send no commands here; nil when it may.
    var commandsRefused: String?
    /// Whether the client may be told addresses and paths of people.
    var showsPeople = true
    /// The address that it came from; nil for a Unix socket.
    var peer: String?

    /// Begins with a request's head; the body is added as it arrives.
    init(_ head: HTTPRequestHead) {
        method = head.method
        path = Self.path(of: head.uri)
        query = head.uri.firstIndex(of: "?").map { String(head.uri[$0...].dropFirst()) } ?? ""
        headers = head.headers
    }

    /// The path of a request's target, which may name scheme and host before it (RFC 9112 section 3.2.2).
    private static func path(of target: String) -> String {
        guard !target.hasPrefix("/"), let scheme = target.firstRange(of: "://") else {
            return String(target.prefix { $0 != "?" })
        }
        let path = target[scheme.upperBound...].drop { $0 != "/" && $0 != "?" }.prefix { $0 != "?" }
        return path.isEmpty ? "/" : String(path)
    }
}
