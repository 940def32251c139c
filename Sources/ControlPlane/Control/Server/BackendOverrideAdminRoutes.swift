import Base
import NIOHTTP1

/// The admin API routes that list and remove operators' backend overrides, such as drains and weights.
enum BackendOverrideAdminRoutes {
    private static let exampleBody = #"{"pool": "web", "backend": "10.0.1.10:8000"}"#

    /// `GET /v1/decisions` and `DELETE /v1/decisions`.
    static func routes(_ handlers: AdminHandlers) -> [ControlServerRouter.Entry] {
        let path = ControlServerRouter.PathPattern.exactly("/v1/decisions")
        return [
            .init(method: .GET, path: path, accessLevel: .report) { _ in
                try .json(BackendOverridesDocument(overrides: await handlers.backendOverrides()))
            },
            MutatingAdminRoutes.commandRoute(.DELETE, path) { request in
                let (pool, backend) = try parsePoolAndBackend(request.body)
                let outcome: AdminCommandOutcome = await handlers.removeOverrides(pool, backend)
                try MutatingAdminRoutes.throwIfFailed(outcome)
                return try .json(
                    BackendOverridesDocument(
                        overrides: await handlers.backendOverrides(),
                        persistenceError: outcome.persistenceError,
                        unconfirmedMembers: await handlers.unconfirmedMembers(pool, backend)
                    )
                ).confirming("clear overrides \(pool)/\(backend)")
            },
        ]
    }

    private static func parsePoolAndBackend(_ bytes: [UInt8]) throws(AdminCommandBodyCodec.ParseError) -> (
        pool: String, backend: String
    ) {
        let object = try AdminCommandBodyCodec.parseObject(
            bytes,
            allowedKeys: ["pool", "backend"],
            exampleBody: exampleBody
        )
        guard case .string(let pool)? = object["pool"], case .string(let backend)? = object["backend"] else {
            throw AdminCommandBodyCodec.ParseError(message: "'pool' and 'backend' are required, as in \(exampleBody)")
        }
        return (pool, backend)
    }

    /// Encodes the request body that ``parsePoolAndBackend(_:)`` parses.
    static func encodeRequestBody(pool: String, backend: String) -> String {
        // Encoding a dictionary of strings cannot fail.
        String(decoding: (try? JSONDocumentCodec.encode(["pool": pool, "backend": backend])) ?? [], as: UTF8.self)
    }
}
