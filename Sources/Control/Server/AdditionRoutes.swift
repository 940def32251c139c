import NIOHTTP1

/// The routes that add backends to pools and remove them.
enum BackendListRoutes {
    /// `POST /v1/pools/{pool}/backends` and `DELETE /v1/pools/{pool}/backends/{backend}`.
    static func all(_ sources: AdminHandlers) -> [RouteTable.Entry] {
        [
            CommandRoutes.command(.POST, .list) { request in
                try await answer(BackendListCommandBody.addition(request.body, to: BackendListPath.pool(in: request.path)), sources)
            },
            CommandRoutes.command(.DELETE, .backend) { request in
                guard let path = try BackendPath(request.path) else {
                    throw RouteTable.Rejection.noSuchPath(request.path)
                }
                return try await answer(BackendListCommandBody.removal(request.body, of: path), sources)
            },
        ]
    }

    private static func answer(
        _ command: BackendListCommand,
        _ sources: AdminHandlers
    ) async throws -> ControlResponse {
        switch await sources.list(command) {
        case .done(let answer): return try .json(answer)
        case .bad(let message): throw RouteTable.Rejection(.badRequest, message)
        case .missing(let message): throw RouteTable.Rejection(.notFound, message)
        case .conflict(let message): throw RouteTable.Rejection(.conflict, message)
        case .unavailable(let message): throw RouteTable.Rejection(.serviceUnavailable, message)
        }
    }
}
