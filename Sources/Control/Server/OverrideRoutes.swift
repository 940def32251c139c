import NIOHTTP1

/// The routes that list and remove overrides.
enum OverrideRoutes {
    private static let sample = #"{"pool": "web", "backend": "10.0.1.10:8000"}"#

    /// `GET /v1/decisions` and `DELETE /v1/decisions`.
    static func all(_ sources: AdminHandlers) -> [RouteTable.Entry] {
        let path = RouteTable.Path.exactly("/v1/decisions")
        return [
            .init(method: .GET, path: path, use: .report) { _ in
                try .json(OverridesDocument(overrides: await sources.overrides()))
            },
            CommandRoutes.command(.DELETE, path) { request in
                let (pool, backend) = try target(request.body)
                try CommandRoutes.check(await sources.removeOverrides(pool, backend))
                return try .json(OverridesDocument(overrides: await sources.overrides()))
            },
        ]
    }

    private static func target(_ bytes: [UInt8]) throws(CommandBody.ParseError) -> (pool: String, backend: String) {
        let object = try CommandBody.read(bytes, keys: ["pool", "backend"], sample: sample)
        guard case .string(let pool)? = object["pool"], case .string(let backend)? = object["backend"] else {
            throw CommandBody.ParseError(message: "pool and backend are required, as in \(sample)")
        }
        return (pool, backend)
    }

    /// Encodes the request body that ``parseBackend(_:)`` parses.
    static func bytes(pool: String, backend: String) -> String {
        // Encoding a dictionary of strings cannot fail.
        String(decoding: (try? JSONDocument.encode(["pool": pool, "backend": backend])) ?? [], as: UTF8.self)
    }
}
