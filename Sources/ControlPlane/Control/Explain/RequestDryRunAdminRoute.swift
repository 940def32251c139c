import NIOHTTP1
package import Statistics

/// The admin API endpoint behind `apus explain`.
///
/// It changes nothing, but reveals bans and map values, so it requires a Unix socket or a token.
enum RequestDryRunAdminRoute {
    static let path = "/v1/explain"
    private static let exampleBody = #"{"url": "https://example.com/", "headers": ["Accept: text/html"]}"#

    static func routes(_ explain: @escaping @Sendable (RequestDryRunQuery) async throws -> RequestDryRunReport)
        -> [ControlServerRouter.Entry]
    {
        let route = MutatingAdminRoutes.commandRoute(.POST, .exactly(path), .clientData) { request in
            let keys = RequestDryRunQuery.CodingKeys.allCases.map(\.rawValue)
            _ = try AdminCommandBodyCodec.parseObject(request.body, allowedKeys: keys, exampleBody: exampleBody)
            guard let query = try? JSONDocumentCodec.decode(RequestDryRunQuery.self, from: request.body) else {
                throw ControlServerRouter.Rejection(.badRequest, "the body must be an object such as \(exampleBody)")
            }
            do {
                return try .json(try await explain(query))
            } catch let error as InvalidDryRunQueryError {
                throw ControlServerRouter.Rejection(.badRequest, error.description)
            }
        }
        return [route]
    }
}

extension AdminClient {
    /// Asks the node how it would handle a request.
    ///
    /// - Throws: `InvalidDryRunQueryError` if the query is invalid, or else ``AdminClientError``.
    package func explain(_ query: RequestDryRunQuery) throws -> RequestDryRunReport {
        do throws(AdminClientError) {
            return try send("POST", RequestDryRunAdminRoute.path, query)
        } catch .rejected(400, let message) {
            throw InvalidDryRunQueryError(message)
        }
    }
}
