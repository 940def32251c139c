import ApusConfiguration
import Base
import NIOHTTP1

/// Decides which requests an admin API address accepts.
///
/// File permissions control access to a Unix socket. A local TCP port is reachable by every user of the host, and by
/// any web page in a local browser, including through DNS rebinding. Browser requests are therefore checked by their
/// `Host` header, and commands also by their `Origin` header.
struct AdminAccessPolicy: Sendable {
    private typealias Rejection = ControlServerRouter.Rejection

    private let isUnixSocket: Bool
    private let accessSettings: Configuration.AdminAccess
    /// The bearer tokens from `admin.token_file`, or nil if this address requires none.
    private let tokens: AdminTokens?
    /// The tokens that authorize rollouts.
    ///
    /// Nil if rollouts are not accepted over TCP.
    private let rolloutTokens: AdminTokens?
    /// The content of the ``OwnerToken`` file, or nil for a Unix socket, a read-only port or configured tokens.
    let ownerToken: String?

    /// Creates the policy for one address.
    ///
    /// A Unix socket requires no token.
    init(
        at endpoint: Endpoint,
        accessSettings: Configuration.AdminAccess,
        tokens: AdminTokens?,
        rolloutTokens: AdminTokens? = nil
    ) {
        self.rolloutTokens = rolloutTokens
        isUnixSocket = if case .unix = endpoint { true } else { false }
        self.accessSettings = accessSettings
        self.tokens = isUnixSocket ? nil : tokens
        self.ownerToken =
            isUnixSocket || tokens != nil || accessSettings.commandPolicy == .socket ? nil : AdminTokens.randomToken()
    }

    private var isReadOnly: Bool { !isUnixSocket && accessSettings.commandPolicy == .socket }

    /// Why the caller may not drain a backend or send another basic command; nil if it may.
    ///
    /// The caller's token from `admin.token_file` is checked separately.
    func commandRejectionReason(for request: ControlRequest) -> String? {
        if isReadOnly { return "commands are only accepted on a Unix socket, see admin.commands" }
        guard ownerToken != nil, !accessSettings.opensBasicCommands, !isFromOwner(request) else { return nil }
        return "only the node's owner may send commands: run apus, or apus dashboard, on the node's host as root or "
            + "as the user who started the node; for other callers, set admin.token_file"
    }

    /// Whether the caller may see client IP addresses and request paths, which requires a Unix socket or a token.
    func mayRevealClientData(to request: ControlRequest) -> Bool {
        isUnixSocket || tokens != nil || isFromOwner(request)
    }

    private func isFromOwner(_ request: ControlRequest) -> Bool {
        ownerToken.map { AdminTokens.matches(request.headers["Authorization"], anyOf: [Array($0.utf8)]) } ?? false
    }

    /// Throws if the caller may not use a route with the given access level.
    func authorize(_ request: ControlRequest, for accessLevel: ControlServerRouter.AccessLevel)
        throws(ControlServerRouter.Rejection)
    {
        let isCommand = accessLevel == .command || accessLevel == .basicCommand
        if isFromBrowser(request) { try authorizeBrowserRequest(request, isCommand: isCommand) }
        guard !isUnixSocket else { return }
        guard accessLevel != .rollout else { return try authorizeRollout(request) }
        if accessLevel == .basicCommand || isCommand && isReadOnly, let reason = commandRejectionReason(for: request) {
            throw Rejection(.forbidden, reason)
        }
        if let tokens {
            guard
                accessLevel == .probe || accessLevel == .dashboardAsset
                    || tokens.accepts(authorizationHeaders: request.headers["Authorization"])
            else {
                let message = "a token from this node's admin.token_file is required; pass it with --token-file"
                throw Rejection(.unauthorized, message, headers: ["WWW-Authenticate": "Bearer realm=\"apus\""])
            }
        } else if accessLevel == .command || accessLevel == .clientData, !isFromOwner(request) {
            throw Rejection(
                .forbidden,
                "this \(isCommand ? "command" : "report") requires a Unix socket or a token: run it as root or as "
                    + "the user who started the node, "
                    + "add a socket such as unix:/run/apus/admin.sock to admin.address, "
                    + "or set admin.token_file"
            )
        }
    }

    private func authorizeRollout(_ request: ControlRequest) throws(ControlServerRouter.Rejection) {
        guard let rolloutTokens else {
            if isFromOwner(request) { return }
            throw Rejection(
                .forbidden,
                "rollouts require a Unix socket or a rollout token: set rollout.token_file"
            )
        }
        guard rolloutTokens.accepts(authorizationHeaders: request.headers["Authorization"]) else {
            let message = "a token from this node's rollout.token_file is required; pass it with --token-file"
            throw Rejection(.unauthorized, message, headers: ["WWW-Authenticate": "Bearer realm=\"apus rollouts\""])
        }
    }

    // MARK: Browsers

    /// Whether the request has headers that identify a browser.
    ///
    /// Web pages can neither set nor remove these headers (Fetch, "forbidden request-header").
    private func isFromBrowser(_ request: ControlRequest) -> Bool {
        request.headers.contains { header in
            let name = header.name.lowercased()
            return name == "origin" || name.hasPrefix("sec-fetch-")
        }
    }

    private func authorizeBrowserRequest(_ request: ControlRequest, isCommand: Bool) throws(ControlServerRouter
        .Rejection)
    {
        let hosts = request.headers["Host"]
        guard hosts.count == 1, let host = hosts.first, isTrusted(host: host) else {
            throw Rejection(
                .forbidden,
                "browsers must use an IP address, localhost or a name in admin.hosts, not "
                    + "\"\(hosts.joined(separator: ", ").prefix(128))\""
            )
        }
        guard isCommand else { return }
        let origins = request.headers["Origin"]
        guard origins.count == 1, let origin = origins.first, isTrusted(origin: origin, requestHost: host) else {
            throw Rejection(.forbidden, "cross-origin commands are not allowed; list trusted hosts in admin.hosts")
        }
    }

    /// Whether the origin matches the request's `Host` or a name in `admin.hosts`.
    private func isTrusted(origin: String, requestHost host: String) -> Bool {
        guard let scheme = ["http://", "https://"].first(where: { origin.hasPrefix($0) }) else { return false }
        let authority = origin.dropFirst(scheme.count).lowercased()
        return authority == host.lowercased()
            || Self.hostName(inAuthority: authority).map { accessSettings.allowedHostNames.contains($0) } ?? false
    }

    /// Whether the host is safe from DNS rebinding: an IP address, `localhost` or a name in `admin.hosts`.
    private func isTrusted(host: String) -> Bool {
        Self.isIPOrLocalhost(host)
            || Self.hostName(inAuthority: host).map { accessSettings.allowedHostNames.contains($0) } ?? false
    }

    /// Whether a `Host` is an IP address or `localhost`, neither of which is resolved through DNS.
    static func isIPOrLocalhost(_ host: String) -> Bool {
        if case .ip? = endpoint(inAuthority: host) { return true }
        return hostName(inAuthority: host) == "localhost"
    }

    private static func hostName(inAuthority authority: String) -> String? {
        guard case .host(let name, _)? = endpoint(inAuthority: authority) else { return nil }
        return (name.hasSuffix(".") ? String(name.dropLast()) : name).lowercased()
    }

    /// Parses a `Host` header value, in which the port is optional.
    private static func endpoint(inAuthority authority: String) -> Endpoint? {
        Endpoint(text: authority) ?? Endpoint(text: authority + ":80")
    }
}
