import NIOHTTP1

/// A request to the admin, health or metrics server.
struct ControlRequest: Sendable {
    var method: HTTPMethod
    /// The path as the client wrote it, percent-encoded and without a query.
    var path: String
    /// The percent-encoded query string, or empty if there is none.
    var query: String
    var headers: HTTPHeaders
    var body: [UInt8] = []
    /// Why the admin API client may not send commands, such as draining a backend; nil if it may.
    var commandRejectionReason: String?
    /// Whether the caller may see client addresses and request paths.
    var mayRevealClientData = true
    /// The peer's IP address, or nil on a Unix socket.
    var peerAddress: String?
    var unixPeer: UnixPeer?

    /// Creates a request from its head.
    ///
    /// The body is appended as it arrives.
    init(_ head: HTTPRequestHead) {
        method = head.method
        path = Self.path(of: head.uri)
        query = head.uri.firstIndex(of: "?").map { String(head.uri[$0...].dropFirst()) } ?? ""
        headers = head.headers
    }

    /// Extracts the path from an origin-form or absolute-form target (RFC 9112 section 3.2.2).
    private static func path(of target: String) -> String {
        guard !target.hasPrefix("/"), let scheme = target.firstRange(of: "://") else {
            return String(target.prefix { $0 != "?" })
        }
        let path = target[scheme.upperBound...].drop { $0 != "/" && $0 != "?" }.prefix { $0 != "?" }
        return path.isEmpty ? "/" : String(path)
    }
}
