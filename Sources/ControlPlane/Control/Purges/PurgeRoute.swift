import Base
import Caching
import NIOHTTP1

/// `POST /v1/purge`.
enum PurgeRoute {
    static let path: String = "/v1/purge"

    static func routes(_ purge: @escaping @Sendable ([PurgeKey]) async -> PurgeReport) -> [ControlServerRouter.Entry] {
        let route = MutatingAdminRoutes.commandRoute(.POST, .exactly(path)) { request in
            do {
                let command: PurgeRequest = try parse(request.body)
                var report: PurgeReport = try await purge(command.keys())
                if !command.warnings.isEmpty { report.warnings = command.warnings }
                return try .json(report).confirming("purge \(command.summary)")
            } catch let error as PurgeRequest.Invalid {
                throw ControlServerRouter.Rejection(.badRequest, error.message)
            }
        }
        return [route]
    }

    private static func parse(_ body: [UInt8]) throws -> PurgeRequest {
        let object: [String: JSONValue] = try AdminCommandBodyCodec.parseObject(
            body,
            allowedKeys: PurgeRequest.CodingKeys.allCases.map(\.rawValue),
            exampleBody: #"{"urls": ["https://shop.example/prices"]}"#
        ).filter { $0.value != .null }
        func strings(_ key: String) throws -> [String] {
            guard case .list(let values) = object[key] ?? .list([]), values.allSatisfy({ $0.string != nil }) else {
                throw PurgeRequest.Invalid(message: "\(key) must be a list of strings")
            }
            return values.compactMap(\.string)
        }
        let all: Bool = try AdminCommandBodyCodec.parseBool(object["all"] ?? .bool(false), key: "all")
        return try PurgeRequest(urls: strings("urls"), prefixes: strings("prefixes"), tags: strings("tags"), all: all)
    }
}

extension AdminClient {
    /// Purges cached responses on all members.
    package func purge(_ request: PurgeRequest) throws(AdminClientError) -> PurgeReport {
        try send("POST", PurgeRoute.path, request)
    }
}
