import NIOHTTP1

/// The routes that add backends to pools and remove them.
enum BackendListRoutes {
    /// `POST /v1/pools/{pool}/backends` and `DELETE /v1/pools/{pool}/backends/{backend}`.
    static func routes(_ sources: AdminHandlers) -> [RouteTable.Entry] {
        [
            CommandRoutes.commandRoute(.POST, .backendList) { request in
                try await respond(
                    BackendListCommandBody.parseAddition(request.body, to: BackendListPath.poolName(in: request.path)),
                    sources
                )
            },
            CommandRoutes.commandRoute(.DELETE, .backend) { request in
                guard let path = try BackendPath(request.path) else {
                    throw RouteTable.Rejection.noSuchPath(request.path)
                }
                return try await respond(BackendListCommandBody.parseRemoval(request.body, of: path), sources)
            },
        ]
    }

    private static func respond(
        _ command: BackendListCommand,
        _ sources: AdminHandlers
    ) async throws -> ControlResponse {
        switch await sources.changeBackendList(command) {
        case .done(let response): return try .json(response)
        case .invalid(let message): throw RouteTable.Rejection(.badRequest, message)
        case .notFound(let message): throw RouteTable.Rejection(.notFound, message)
        case .conflict(let message): throw RouteTable.Rejection(.conflict, message)
        case .unavailable(let message): throw RouteTable.Rejection(.serviceUnavailable, message)
        }
    }
}
