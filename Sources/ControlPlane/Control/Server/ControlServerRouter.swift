import Logging
import NIOHTTP1

/// Maps request methods and paths to handlers in the admin, health or metrics server.
struct ControlServerRouter: Sendable {
    /// A route: the handler of one method and path.
    struct Entry: Sendable {
        var method: HTTPMethod
        var path: PathPattern
        var accessLevel: AccessLevel
        /// Handles a request.
        ///
        /// Throws ``Rejection`` for expected errors, and any other error results in a 500.
        var handler: @Sendable (ControlRequest) async throws -> ControlResponse

        /// Whether the route accepts an HTTP method; the caller must map HEAD to GET first.
        ///
        /// Health probe routes also accept OPTIONS, which HAProxy's health checks send by default.
        func accepts(_ method: HTTPMethod) -> Bool {
            self.method == method || accessLevel == .probe && method == .OPTIONS
        }

        var methodNames: [String] {
            method == .GET ? ["GET", "HEAD"] + (accessLevel == .probe ? ["OPTIONS"] : []) : [method.rawValue]
        }
    }

    /// The category by which ``AdminAccessPolicy`` authorizes a route.
    enum AccessLevel: Sendable {
        /// A static dashboard file, which reveals nothing about the node.
        case dashboardAsset
        /// A liveness or readiness probe.
        case probe
        /// The route returns a read-only report on the node or the cluster.
        case report
        /// Exposes client addresses, request paths or settings, so it requires a Unix socket or a token.
        case clientData
        /// The route changes state or causes work on other cluster members.
        case command
        /// The route reads or changes the cluster-wide configuration, so it requires a Unix socket or a rollout token.
        case rollout
        /// A drain, weight or reload: a command that `admin.commands: all` opens to callers without a token.
        case basicCommand
    }

    enum PathPattern: Sendable, Equatable {
        case exactly(String)
        /// Matches `/v1/pools/{pool}/backends/{backend}`.
        case backend
        /// Matches `/v1/members/{member}`.
        case member
        /// Matches `/v1/certificates/{name}`.
        case certificate
        /// Matches `/v1/certificates/{name}/renew`.
        case renewal
        /// Matches `/v1/pools/{pool}/backends`.
        case backendList
        /// Matches `/readyz/{pool}`.
        case poolReadiness

        func matches(_ path: String) -> Bool {
            switch self {
            case .exactly(let expected): expected == path
            case .backend: BackendAdminAPIPath.matches(path)
            case .member: MemberAdminAPIPath.matches(path)
            case .certificate: CertificatePath.matches(path)
            case .renewal: RenewalPath.matches(path)
            case .backendList: PoolBackendsAdminAPIPath.matches(path)
            case .poolReadiness: ProbeRoutes.poolSegment(of: path) != nil
            }
        }
    }

    /// An error that becomes an HTTP error response.
    struct Rejection: Error {
        var status: HTTPResponseStatus
        var message: String
        /// Extra response headers, such as `Allow` or `WWW-Authenticate`.
        var headers: HTTPHeaders

        init(_ status: HTTPResponseStatus, _ message: String, headers: HTTPHeaders = [:]) {
            self.status = status
            self.message = message
            self.headers = headers
        }

        static func noSuchPath(_ path: String) -> Rejection { Rejection(.notFound, "no such path: \(path)") }
    }

    let routes: [Entry]
    /// The access policy, or nil to allow everyone.
    var accessPolicy: AdminAccessPolicy?
    let logger: Logger

    /// Routes a request, and converts errors to JSON error responses.
    func respond(to request: ControlRequest) async -> ControlResponse {
        do {
            let route = try route(for: request)
            try accessPolicy?.authorize(request, for: route.accessLevel)
            var request = request
            request.commandRejectionReason = accessPolicy?.commandRejectionReason(for: request)
            request.mayRevealClientData = accessPolicy?.mayRevealClientData(to: request) ?? true
            let response: ControlResponse = try await route.handler(request)
            if let change = response.change {
                let caller: String = request.peerAddress ?? request.unixPeer?.describe() ?? "unknown"
                logger.notice("admin command", metadata: ["change": "\(change)", "caller": "\(caller)"])
            }
            return response
        } catch let rejection as Rejection {
            var response = ControlResponse.error(rejection.status, rejection.message)
            response.headers.add(contentsOf: rejection.headers)
            return response
        } catch {
            logger.error("admin request handler failed", metadata: ["path": "\(request.path)", "error": "\(error)"])
            return .error(.internalServerError, "internal error")
        }
    }

    private func route(for request: ControlRequest) throws(Rejection) -> Entry {
        // HEAD is handled as GET, and the body is dropped when the response is written.
        let method = request.method == .HEAD ? .GET : request.method
        // GET also finds paths with superfluous slashes, such as `/livez/`.
        let path = method == .GET ? "/" + request.path.split(separator: "/").joined(separator: "/") : request.path
        if let route = routes.first(where: { $0.accepts(method) && $0.path.matches(path) }) { return route }
        let methods = routes.filter { $0.path.matches(request.path) }.map(\.methodNames)
        guard !methods.isEmpty else { throw .noSuchPath(request.path) }
        let allow = methods.flatMap { $0 }.joined(separator: ", ")
        throw Rejection(.methodNotAllowed, "\(request.path) allows only \(allow)", headers: ["Allow": allow])
    }
}
