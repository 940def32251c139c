import ApusConfiguration
import NIOHTTP1

/// Decides which requests an address of the admin API answers.
///
/// The permissions of a Unix socket's file decide who may connect to it. To a TCP port of this host any of its users can connect,
/// and so can any page in a browser here, even one whose own name was made to lead to this host (DNS rebinding). But browsers
/// send the name that was asked for, and for a change the page that wants it.
struct AdminAdmission: Sendable {
    private typealias Refusal = RouteTable.Refusal

    private let isSocket: Bool
    private let access: Configuration.AdminAccess
    /// nil if no token is needed.
    private let tokens: AdminTokens?
    /// Nil where no rollout is taken on TCP.
    private let rolloutTokens: AdminTokens?

    /// The rules of one address; a Unix socket asks for no token.
    init(
        at endpoint: Endpoint,
        access: Configuration.AdminAccess,
        tokens: AdminTokens?,
        rolloutTokens: AdminTokens? = nil
    ) {
        self.rolloutTokens = rolloutTokens
        isSocket = if case .unix = endpoint { true } else { false }
        self.access = access
        self.tokens = isSocket ? nil : tokens
    }

    /// Why commands are refused at this address; nil where clients that may read reports may also drain backends and set weights.
    var commandsRefused: String? {
        guard !isSocket, access.commands == .socket else { return nil }
        return "commands go by a Unix socket alone here, see admin.commands"
    }

    /// Whether clients have to prove something here, by the rights of a socket's file or by a token.
    var showsPeople: Bool { isSocket || tokens != nil }

    /// Throws why a request is not answered; `use` is what its route is for.
    func check(_ request: ControlRequest, _ use: RouteTable.Use) throws(RouteTable.Refusal) {
        let isCommand = use == .command || use == .openCommand
        if isOfBrowser(request) { try checkBrowser(request, isCommand: isCommand) }
        guard !isSocket else { return }
        guard use != .rollout else { return try checkRollout(request) }
        if isCommand, let commandsRefused { throw Refusal(.forbidden, commandsRefused) }
        if let tokens {
            guard use == .probe || use == .page || tokens.admit(request.headers["Authorization"]) else {
                let message = "a token of this node's admin.token_file is needed; apus takes it from --token-file"
                throw Refusal(.unauthorized, message, headers: ["WWW-Authenticate": "Bearer realm=\"apus\""])
            }
        } else if use == .command || use == .personal {
            throw Refusal(
                .forbidden,
                "this \(isCommand ? "command" : "report") goes by a Unix socket or with a token: add a socket such as unix:/run/apus/admin.sock to "
                    + "admin.address, or set admin.token_file"
            )
        }
    }

    private func checkRollout(_ request: ControlRequest) throws(RouteTable.Refusal) {
        guard let rolloutTokens else {
            throw Refusal(
                .forbidden,
                "rollouts go by a Unix socket, or with a token of their own: set rollout.token_file"
            )
        }
        guard rolloutTokens.admit(request.headers["Authorization"]) else {
            let message = "a token of this node's rollout.token_file is needed; apus takes it from --token-file"
            throw Refusal(.unauthorized, message, headers: ["WWW-Authenticate": "Bearer realm=\"apus rollouts\""])
        }
    }

    // MARK: Browsers

    /// Whether a browser sent the request: a page's scripts can neither set nor leave out these fields (Fetch, "forbidden
    /// request-header").
    private func isOfBrowser(_ request: ControlRequest) -> Bool {
        request.headers.contains { field in
            let name = field.name.lowercased()
            return name == "origin" || name.hasPrefix("sec-fetch-")
        }
    }

    private func checkBrowser(_ request: ControlRequest, isCommand: Bool) throws(RouteTable.Refusal) {
        let hosts = request.headers["Host"]
        guard hosts.count == 1, let host = hosts.first, isOwn(host) else {
            throw Refusal(
                .forbidden,
                "a browser may ask by an address, localhost or a name in admin.hosts, not by "
                    + "\"\(hosts.joined(separator: ", ").prefix(128))\""
            )
        }
        guard isCommand else { return }
        let origins = request.headers["Origin"]
        guard origins.count == 1, let origin = origins.first, isOwn(origin: origin, at: host) else {
            throw Refusal(.forbidden, "a page of another place may give no commands; its own may be in admin.hosts")
        }
    }

    /// Whether the page is of the host that was asked, or of a configured one.
    private func isOwn(origin: String, at host: String) -> Bool {
        guard let scheme = ["http://", "https://"].first(where: { origin.hasPrefix($0) }) else { return false }
        let place = origin.dropFirst(scheme.count).lowercased()
        return place == host.lowercased() || Self.name(in: place).map { access.hosts.contains($0) } ?? false
    }

    /// Whether nobody else can have made this host name lead here: an address and `localhost` are not looked up.
    private func isOwn(_ host: String) -> Bool {
        Self.isFixed(host) || Self.name(in: host).map { access.hosts.contains($0) } ?? false
    }

    /// Whether a `Host` is an address or `localhost`, which no name server can make lead elsewhere.
    static func isFixed(_ host: String) -> Bool {
        if case .ip? = endpoint(in: host) { return true }
        return name(in: host) == "localhost"
    }

    private static func name(in host: String) -> String? {
        guard case .host(let name, _)? = endpoint(in: host) else { return nil }
        return (name.hasSuffix(".") ? String(name.dropLast()) : name).lowercased()
    }

    /// A `Host` may leave out the port of its scheme.
    private static func endpoint(in host: String) -> Endpoint? {
        Endpoint(text: host) ?? Endpoint(text: host + ":80")
    }
}
