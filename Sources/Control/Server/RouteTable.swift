import Logging
import NIOHTTP1

/// What an endpoint answers to which method and path.
struct RouteTable: Sendable {
    /// A function that answers one method of one path.
    struct Entry: Sendable {
        var method: HTTPMethod
        var path: Path
        var use: Use
        /// Throws ``Refusal`` for what cannot be done; any other error is answered 500.
        var answer: @Sendable (ControlRequest) async throws -> ControlResponse

        /// Whether it answers a method, where HEAD counts as GET; probes are asked by `OPTIONS` too, as HAProxy does by default.
        func answers(_ method: HTTPMethod) -> Bool { self.method == method || use == .probe && method == .OPTIONS }

        var methodNames: [String] {
            method == .GET ? ["GET", "HEAD"] + (use == .probe ? ["OPTIONS"] : []) : [method.rawValue]
        }
    }

    /// What a route is for, by which ``AdminAdmission`` decides who may use it.
    enum Use: Sendable {
        /// A file of the page, which is the same at every node and tells nothing of it.
        case page
        /// Says whether the node works, and whether it is ready.
        case probe
        /// Tells more about the node or the cluster.
        case report
        /// Tells addresses and paths of people, so it needs a Unix socket or a token.
        case personal
        /// Changes something, or makes other members work.
        case command
        /// Shows or changes the shared configuration: by a Unix socket, or with a token for rollouts alone.
        case rollout
        /// A command that needs no token on TCP where the node has none, as in releases that knew no tokens; new commands must
        /// not be of this kind.
        case openCommand
    }

    enum Path: Sendable, Equatable {
        /// This path only.
        case exactly(String)
        /// The paths of all backends, which ``BackendPath`` reads.
        case backend
        /// The paths of all members, which ``MemberPath`` reads.
        case member
        /// The paths by which certificates are renewed, which ``RenewalPath`` reads.
        case renewal
        /// The paths of all pools' lists of backends, which ``ListPath`` reads.
        case list

        func matches(_ path: String) -> Bool {
            switch self {
            case .exactly(let own): own == path
            case .backend: BackendPath.matches(path)
            case .member: MemberPath.matches(path)
            case .renewal: RenewalPath.matches(path)
            case .list: ListPath.matches(path)
            }
        }
    }

    /// A request that is answered with an error.
    struct Refusal: Error {
        var status: HTTPResponseStatus
        var message: String
        /// Header fields of the answer that say what would be accepted.
        var headers: HTTPHeaders

        init(_ status: HTTPResponseStatus, _ message: String, headers: HTTPHeaders = [:]) {
            self.status = status
            self.message = message
            self.headers = headers
        }

        static func noSuchPath(_ path: String) -> Refusal { Refusal(.notFound, "no such path: \(path)") }
    }

    let routes: [Entry]
    /// Who may use them; nil for everybody.
    var admission: AdminAdmission?
    let logger: Logger

    /// Answers a request; what cannot be answered gets an error as JSON.
    func respond(to request: ControlRequest) async -> ControlResponse {
        do {
            let route = try route(for: request)
            try admission?.check(request, route.use)
            var request = request
            request.commandsRefused = admission?.commandsRefused
            request.showsPeople = admission?.showsPeople ?? true
            return try await route.answer(request)
        } catch let refusal as Refusal {
            var response = ControlResponse.error(refusal.status, refusal.message)
            response.headers.add(contentsOf: refusal.headers)
            return response
        } catch {
            logger.error("an endpoint failed", metadata: ["path": "\(request.path)", "error": "\(error)"])
            return .error(.internalServerError, "internal error")
        }
    }

    private func route(for request: ControlRequest) throws(Refusal) -> Entry {
        // HEAD is answered as GET; its body is left out when the answer is written.
        let method = request.method == .HEAD ? .GET : request.method
        // GET also finds paths with superfluous slashes, such as `/livez/`.
        let path = method == .GET ? "/" + request.path.split(separator: "/").joined(separator: "/") : request.path
        if let route = routes.first(where: { $0.answers(method) && $0.path.matches(path) }) { return route }
        let methods = routes.filter { $0.path.matches(request.path) }.map(\.methodNames)
        guard !methods.isEmpty else { throw .noSuchPath(request.path) }
        let allow = methods.flatMap { $0 }.joined(separator: ", ")
        throw Refusal(.methodNotAllowed, "\(request.path) answers \(allow) only", headers: ["Allow": allow])
    }
}
