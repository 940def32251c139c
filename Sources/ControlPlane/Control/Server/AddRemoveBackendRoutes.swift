import NIOHTTP1
import Statistics

/// The routes that add backends to pools and remove them.
enum AddRemoveBackendRoutes {
    /// `POST /v1/pools/{pool}/backends` and `DELETE /v1/pools/{pool}/backends/{backend}`.
    static func routes(_ handlers: AdminHandlers) -> [ControlServerRouter.Entry] {
        [
            MutatingAdminRoutes.commandRoute(.POST, .backendList) { request in
                try await respond(
                    AddRemoveBackendBodyCodec.parseAddCommand(
                        request.body,
                        pool: PoolBackendsAdminAPIPath.poolName(in: request.path)
                    ),
                    handlers
                )
            },
            MutatingAdminRoutes.commandRoute(.DELETE, .backend) { request in
                guard let path = try BackendAdminAPIPath(request.path) else {
                    throw ControlServerRouter.Rejection.noSuchPath(request.path)
                }
                return try await respond(
                    AddRemoveBackendBodyCodec.parseRemoveCommand(request.body, path: path),
                    handlers
                )
            },
        ]
    }

    private static func respond(
        _ command: AddRemoveBackendCommand,
        _ handlers: AdminHandlers
    ) async throws -> ControlResponse {
        switch await handlers.changeBackendList(command) {
        case .done(var response):
            response.unconfirmedMembers = await handlers.unconfirmedMembers(response.pool, response.address)
            if command.change == .remove {
                response.upCount = await handlers.poolState(response.pool)?.backends.count(where: \.isServing)
            }
            let verb: String = command.change == .remove ? "remove" : "add"
            return try .json(response).confirming("\(verb) \(response.pool)/\(response.address)")
        case .invalid(let message): throw ControlServerRouter.Rejection(.badRequest, message)
        case .notFound(let message): throw ControlServerRouter.Rejection(.notFound, message)
        case .conflict(let message): throw ControlServerRouter.Rejection(.conflict, message)
        case .unavailable(let message): throw ControlServerRouter.Rejection(.serviceUnavailable, message)
        }
    }
}
