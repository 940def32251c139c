import NIOHTTP1
import Statistics

/// The admin routes that change state.
///
/// ``AdminAccessPolicy`` controls access. As CSRF protection, any content type other than `application/json` gets 415.
/// Browsers send that type cross-origin only after a preflight request, which this server never allows (Fetch,
/// "CORS-safelisted request-header").
enum MutatingAdminRoutes {
    private typealias Rejection = ControlServerRouter.Rejection

    /// The maximum number of errors in the response to a rejected reload.
    ///
    /// A 1 MiB file can contain many more.
    private static let maxReportedErrors = 1_000
    /// How long the response to an undrain waits for the new health check, so that it can report the result.
    private static let maxCheckWait: Duration = .seconds(3)

    /// `PUT /v1/pools/{pool}/backends/{backend}`, `PUT /v1/node`, `POST /v1/reload`, `POST /v1/members/check` and
    /// `DELETE /v1/members/{member}`.
    static func routes(_ handlers: AdminHandlers) -> [ControlServerRouter.Entry] {
        [
            commandRoute(.PUT, .backend, .basicCommand) { try await applyOverride($0, handlers) },
            commandRoute(.PUT, .exactly("/v1/node"), .basicCommand) { request in
                let command = try AdminCommandBodyCodec.parseNodeDrain(request.body)
                let setDrain = command.isHostWide ? handlers.setHostDrain : handlers.setNodeDrain
                try throwIfFailed(await setDrain(command.isDraining))
                return try .json(await handlers.status()).confirming(
                    "\(command.isDraining ? "drain" : "undrain") \(command.isHostWide ? "host" : "node")"
                )
            },
            commandRoute(.POST, .exactly("/v1/reload"), .basicCommand) { request in
                try AdminCommandBodyCodec.requireEmptyBody(request.body)
                return try await reload(handlers)
            },
            commandRoute(.POST, .exactly("/v1/members/check")) { request in
                try AdminCommandBodyCodec.requireEmptyBody(request.body)
                guard let report = await handlers.checkConnectivity() else {
                    throw Rejection(.serviceUnavailable, "this node is not currently in a cluster")
                }
                return try .json(report)
            },
            commandRoute(.DELETE, .member) { request in
                try AdminCommandBodyCodec.requireEmptyBody(request.body)
                let member: String = try MemberAdminAPIPath.memberName(in: request.path)
                try throwIfFailed(await handlers.forgetMember(member))
                return try .json(MembersDocument(members: await handlers.members())).confirming(
                    "forget member \(member)"
                )
            },
        ] + AddRemoveBackendRoutes.routes(handlers) + CertificateRoutes.routes(handlers)
    }

    /// Creates a route that requires a JSON body and maps parse errors to 400.
    static func commandRoute(
        _ method: HTTPMethod,
        _ path: ControlServerRouter.PathPattern,
        _ accessLevel: ControlServerRouter.AccessLevel = .command,
        handler: @escaping @Sendable (ControlRequest) async throws -> ControlResponse
    ) -> ControlServerRouter.Entry {
        .init(method: method, path: path, accessLevel: accessLevel) { request in
            let types = request.headers["Content-Type"].joined(separator: ", ")
            guard types.prefix(while: { $0 != ";" && $0 != " " }).lowercased() == "application/json" else {
                throw Rejection(.unsupportedMediaType, "a command must have Content-Type: application/json")
            }
            do {
                return try await handler(request)
            } catch let problem as AdminCommandBodyCodec.ParseError {
                throw Rejection(.badRequest, problem.message)
            }
        }
    }

    private static func applyOverride(
        _ request: ControlRequest,
        _ handlers: AdminHandlers
    ) async throws -> ControlResponse {
        guard let target = try BackendAdminAPIPath(request.path) else { throw Rejection.noSuchPath(request.path) }
        let command = try AdminCommandBodyCodec.parseBackendCommand(request.body, path: target)
        // An override can be cleared even if its backend is gone, since it would apply again if the backend returned.
        if !command.change.isReset { _ = try await findBackend(target, in: handlers) }
        let outcome = await handlers.applyBackendOverride(command)
        try throwIfFailed(outcome)
        let deadline: ContinuousClock.Instant = .now + maxCheckWait
        let unconfirmed: [String: String]? = await handlers.unconfirmedMembers(target.pool, target.backend)
        var backend: BackendReport? = try? await findBackend(target, in: handlers)
        while command.change == .drain(false), backend?.state == .unchecked, .now < deadline,
            (try? await Task.sleep(for: .milliseconds(10))) != nil
        {
            backend = try? await findBackend(target, in: handlers)
        }
        let pool: PoolReport? = await handlers.poolState(target.pool)
        let backendOverride = await handlers.backendOverrides().first {
            $0.pool == target.pool && $0.backend == target.backend && $0.change == command.change.reportedChange
        }
        return try .json(
            BackendOverrideResponse(
                pool: target.pool,
                backend: backend,
                persistenceError: outcome.persistenceError,
                unconfirmedMembers: unconfirmed,
                expiresWhenBackendLeavesPool: backendOverride?.expiresWhenBackendLeavesPool,
                backendCount: pool?.backends.count,
                upCount: pool?.backends.count(where: \.isServing)
            )
        ).confirming(command.summary)
    }

    private static func reload(_ handlers: AdminHandlers) async throws -> ControlResponse {
        switch await handlers.reload() {
        case .applied: return try .json(await handlers.status()).confirming("reload")
        case .unavailable(let message): throw Rejection(.serviceUnavailable, message)
        case .rejected(let reasons):
            var reported = Array(reasons.prefix(maxReportedErrors))
            if reported.count < reasons.count { reported.append("... and \(reasons.count - reported.count) more") }
            return try .rejection("the configuration was rejected; nothing has changed", reported)
        case .incomplete(let reasons):
            return try .rejection("the configuration was only partly applied", reasons).confirming("reload")
        }
    }

    private static func findBackend(_ target: BackendAdminAPIPath, in handlers: AdminHandlers) async throws(Rejection)
        -> BackendReport
    {
        guard let backends = await handlers.findBackendReports(target.pool, target.backend) else {
            throw Rejection(.notFound, "no pool is named \"\(target.pool.prefix(64))\"")
        }
        guard let found = backends.named(target.backend) else {
            let name = target.backend.prefix(128)
            throw Rejection(.notFound, "no backend of the pool \"\(target.pool)\" is named \"\(name)\"")
        }
        return found
    }

    /// Throws the HTTP error for a failed command.
    static func throwIfFailed(_ outcome: AdminCommandOutcome) throws(ControlServerRouter.Rejection) {
        switch outcome {
        case .done, .notPersisted: break
        case .notFound(let message): throw Rejection(.notFound, message)
        case .conflict(let message): throw Rejection(.conflict, message)
        case .unavailable(let message): throw Rejection(.serviceUnavailable, message)
        }
    }
}
