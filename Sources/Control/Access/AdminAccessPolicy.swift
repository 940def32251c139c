import ApusConfiguration
import NIOHTTP1

/// Decides which requests an admin API address accepts.
///
/// File permissions control access to a Unix socket. A local TCP port is reachable by every user of the host, and by
/// any web page in a local browser, including through DNS rebinding. Browser requests are therefore checked by their
/// `Host` header, and commands also by their `Origin` header.
struct AdminAccessPolicy: Sendable {
    private typealias Rejection = RouteTable.Rejection

    private let isUnixSocket: Bool
    private let access: Configuration.AdminAccess
    /// The bearer tokens from `admin.token_file`, or nil if this address requires none.
    private let tokens: AdminTokens?
    /// The tokens that authorize rollouts.
    ///
    /// Nil if rollouts are not accepted over TCP.
    private let rolloutTokens: AdminTokens?

    /// Creates the policy for one address.
    ///
    /// A Unix socket requires no token.
    init(
        at endpoint: Endpoint,
        access: Configuration.AdminAccess,
        tokens: AdminTokens?,
        rolloutTokens: AdminTokens? = nil
    ) {
        self.rolloutTokens = rolloutTokens
        isUnixSocket = if case .unix = endpoint { true } else { false }
        self.access = access
        self.tokens = isUnixSocket ? nil : tokens
    }

    /// The reason commands are rejected at this address.
    ///
    /// Nil if clients that may read reports may also drain backends and set weights.
    var commandRejectionReason: String? {
        guard !isUnixSocket, access.commands == .socket else { return nil }
        return "commands are only accepted on a Unix socket, see admin.commands"
    }

    /// Whether callers are authenticated, by socket permissions or a token, and so may see client data.
    var allowsClientData: Bool { isUnixSocket || tokens != nil }

    /// Throws if the request is not allowed.
    ///
    /// `use` is the access level of its route.
    func check(_ request: ControlRequest, _ use: RouteTable.AccessLevel) throws(RouteTable.Rejection) {
        let isCommand = use == .command || use == .legacyCommand
        if isFromBrowser(request) { try checkBrowser(request, isCommand: isCommand) }
        guard !isUnixSocket else { return }
        guard use != .rollout else { return try checkRollout(request) }
        if isCommand, let commandRejectionReason { throw Rejection(.forbidden, commandRejectionReason) }
        if let tokens {
            guard use == .probe || use == .dashboardAsset || tokens.accepts(request.headers["Authorization"]) else {
                let message = "a token from this node's admin.token_file is required; pass it with --token-file"
                throw Rejection(.unauthorized, message, headers: ["WWW-Authenticate": "Bearer realm=\"apus\""])
            }
        } else if use == .command || use == .clientData {
            throw Rejection(
                .forbidden,
                "this \(isCommand ? "command" : "report") requires a Unix socket or a token: add a socket such as unix:/run/apus/admin.sock to "
                    + "admin.address, or set admin.token_file"
            )
        }
    }

    private func checkRollout(_ request: ControlRequest) throws(RouteTable.Rejection) {
        guard let rolloutTokens else {
            throw Rejection(
                .forbidden,
                "rollouts require a Unix socket or a rollout token: set rollout.token_file"
            )
        }
        guard rolloutTokens.accepts(request.headers["Authorization"]) else {
            let message = "a token from this node's rollout.token_file is required; pass it with --token-file"
            throw Rejection(.unauthorized, message, headers: ["WWW-Authenticate": "Bearer realm=\"apus rollouts\""])
        }
    }

    // MARK: Browsers

    /// Whether a browser sent the request.
    ///
    /// Scripts can neither set nor omit these headers (Fetch, "forbidden request-header").
    private func isFromBrowser(_ request: ControlRequest) -> Bool {
        request.headers.contains { header in
            let name = header.name.lowercased()
            return name == "origin" || name.hasPrefix("sec-fetch-")
        }
    }

    private func checkBrowser(_ request: ControlRequest, isCommand: Bool) throws(RouteTable.Rejection) {
        let hosts = request.headers["Host"]
        guard hosts.count == 1, let host = hosts.first, isTrusted(host) else {
            throw Rejection(
                .forbidden,
                "browsers must use an IP address, localhost or a name in admin.hosts, not "
                    + "\"\(hosts.joined(separator: ", ").prefix(128))\""
            )
        }
        guard isCommand else { return }
        let origins = request.headers["Origin"]
        guard origins.count == 1, let origin = origins.first, isTrusted(origin: origin, at: host) else {
            throw Rejection(.forbidden, "cross-origin commands are not allowed; list trusted hosts in admin.hosts")
        }
    }

    /// Whether the origin matches the request's `Host` or a name in `admin.hosts`.
    private func isTrusted(origin: String, at host: String) -> Bool {
        guard let scheme = ["http://", "https://"].first(where: { origin.hasPrefix($0) }) else { return false }
        let authority = origin.dropFirst(scheme.count).lowercased()
        return authority == host.lowercased() || Self.hostName(in: authority).map { access.hosts.contains($0) } ?? false
    }

    /// Whether the host is safe from DNS rebinding: an IP address, `localhost` or a name in `admin.hosts`.
    private func isTrusted(_ host: String) -> Bool {
        Self.isIPOrLocalhost(host) || Self.hostName(in: host).map { access.hosts.contains($0) } ?? false
    }

    /// Whether a `Host` is an IP address or `localhost`, neither of which is resolved through DNS.
    static func isIPOrLocalhost(_ host: String) -> Bool {
        if case .ip? = endpoint(in: host) { return true }
        return hostName(in: host) == "localhost"
    }

    private static func hostName(in host: String) -> String? {
        guard case .host(let name, _)? = endpoint(in: host) else { return nil }
        return (name.hasSuffix(".") ? String(name.dropLast()) : name).lowercased()
    }

    /// Parses a `Host` header value, in which the port is optional.
    private static func endpoint(in host: String) -> Endpoint? {
        Endpoint(text: host) ?? Endpoint(text: host + ":80")
    }
}
