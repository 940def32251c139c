import NIOHTTP1

/// The routes that add backends to pools and remove them.
enum AdditionRoutes {
    /// `POST /v1/pools/{pool}/backends` and `DELETE /v1/pools/{pool}/backends/{backend}`.
    static func all(_ sources: ControlSources) -> [RouteTable.Entry] {
        [
            CommandRoutes.command(.POST, .list) { request in
                try await answer(AdditionBody.addition(request.body, to: ListPath.pool(in: request.path)), sources)
            },
            CommandRoutes.command(.DELETE, .backend) { request in
                guard let path = try BackendPath(request.path) else {
                    throw RouteTable.Refusal.noSuchPath(request.path)
                }
                return try await answer(AdditionBody.removal(request.body, of: path), sources)
            },
        ]
    }

    private static func answer(
        _ command: AdditionCommand,
        _ sources: ControlSources
    ) async throws -> ControlResponse {
        switch await sources.list(command) {
        case .done(let answer): return try .json(answer)
        case .bad(let message): throw RouteTable.Refusal(.badRequest, message)
        case .missing(let message): throw RouteTable.Refusal(.notFound, message)
        case .conflict(let message): throw RouteTable.Refusal(.conflict, message)
        case .unavailable(let message): throw RouteTable.Refusal(.serviceUnavailable, message)
        }
    }
}
