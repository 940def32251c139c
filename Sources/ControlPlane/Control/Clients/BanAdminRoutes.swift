import ApusConfiguration
import Base
import Glibc
import NIOHTTP1

/// `GET`, `POST` and `DELETE` of `/v1/bans`.
enum BanAdminRoutes {
    static let path = "/v1/bans"
    private static let exampleBody = #"{"client": "192.0.2.7", "expires": "1h"}"#

    static func routes(_ admin: any BanCommandHandler) -> [ControlServerRouter.Entry] {
        let list = ControlServerRouter.Entry(method: .GET, path: .exactly(path), accessLevel: .clientData) { request in
            let query = try AdminQueryParameters(request.query, keys: ["client", "most"])
            let maxCount = min(query["most"].flatMap { Int($0) } ?? 1_000, 50_000)
            guard let report = await admin.report(forClient: query["client"], maxBans: max(0, maxCount)) else {
                throw ControlServerRouter.Rejection(
                    .badRequest,
                    "'client' must be an address, a network or a key from the ban list"
                )
            }
            return try .json(report)
        }
        return [list]
            + [HTTPMethod.POST, .DELETE].map { method in
                MutatingAdminRoutes.commandRoute(method, .exactly(path)) { request in
                    let banRequest = try parseBanRequest(request)
                    let (outcome, delivery) = await admin.execute(banRequest)
                    try MutatingAdminRoutes.throwIfFailed(outcome)
                    var report = await admin.report(forClient: banRequest.client, maxBans: 1) ?? BansDocument()
                    (report.persistenceError, report.propagation) = (outcome.persistenceError, delivery)
                    return try .json(report)
                }
            }
    }

    private static func parseBanRequest(_ request: ControlRequest) throws(AdminCommandBodyCodec.ParseError)
        -> BanRequest
    {
        let isBan = request.method == .POST
        let keys = isBan ? ["client", "expires", "limit", "reason", "from"] : ["client"]
        let object = try AdminCommandBodyCodec.parseObject(request.body, allowedKeys: keys, exampleBody: exampleBody)
        guard case .string(let client)? = object["client"] else {
            throw .init(message: "'client' is missing; send an object such as \(exampleBody)")
        }
        var banRequest = BanRequest(
            client: client,
            duration: isBan ? try AdminCommandBodyCodec.parseExpiry(object["expires"] ?? .string("1h")) : nil
        )
        if let value = object["limit"], value != .null {
            guard let limit = value.integer, (1...1_000_000).contains(limit) else {
                throw .init(message: "'limit' must be 1 to 1000000 requests per minute")
            }
            banRequest.requestsPerMinute = limit
        }
        if case .string(let reason)? = object["reason"] { banRequest.reason = reason }
        if case .string(let address)? = object["from"] { banRequest.operatorAddresses.append(address) }
        // Also read X-Forwarded-For, because the operator may reach the dashboard through an Apus listener.
        let forwarded = request.headers[canonicalForm: "X-Forwarded-For"].map(String.init)
        banRequest.operatorAddresses += forwarded + [request.peerAddress].compactMap(\.self)
        return banRequest
    }

    /// Adds the operator's IP address to a ban request from the dashboard, so that operators cannot ban themselves.
    static func addingOperatorAddress(_ address: String?, toRequestBody body: [UInt8]) -> String {
        guard var ban = try? JSONDocumentCodec.decode(BanRequestBody.self, from: body), ban.expires != nil else {
            return String(decoding: body, as: UTF8.self)
        }
        ban.from = address
        return String(decoding: (try? JSONDocumentCodec.encode(ban)) ?? body, as: UTF8.self)
    }

    /// The JSON body of a ban request.
    fileprivate struct BanRequestBody: Codable {
        var client: String
        var expires: String?
        var limit: Int?
        var reason: String?
        var from: String?

        private enum CodingKeys: String, CodingKey { case client, expires, limit, reason, from }
    }
}

extension AdminClient {
    /// The IP address from which the operator is logged in over SSH, sent with a ban to prevent a lockout.
    static var sshClientAddress: String? {
        getenv("SSH_CLIENT").map { String(String(cString: $0).prefix { $0 != " " }) }
    }

    /// The request path that lists the newest bans, or those of one client.
    package static func bansPath(client: String?, maxCount: Int) -> String {
        "\(BanAdminRoutes.path)?most=\(maxCount)" + (client.map { "&client=\(AdminPathSegment.encoded($0))" } ?? "")
    }

    /// Sends a ban request and returns the client's resulting bans.
    package func send(_ banRequest: BanRequest) throws(AdminClientError) -> BansDocument {
        guard let duration = banRequest.duration else {
            return try send("DELETE", BanAdminRoutes.path, BanAdminRoutes.BanRequestBody(client: banRequest.client))
        }
        let body = BanAdminRoutes.BanRequestBody(
            client: banRequest.client,
            expires: duration.configurationText,
            limit: banRequest.requestsPerMinute,
            reason: banRequest.reason,
            from: Self.sshClientAddress
        )
        return try send("POST", BanAdminRoutes.path, body)
    }
}

extension ReportFormatter {
    /// The lines of `apus bans`; `now` is the time in seconds since 1970.
    package static func banTableLines(_ report: BansDocument, now: Double) -> [String] {
        var table = TextTable([
            ("CLIENT", .left), ("STATE", .left), ("ENDS IN", .left), ("AGO", .left), ("BY", .left), ("REASON", .left),
        ])
        for ban in report.bans {
            table.add([
                ban.client, ban.requestsPerMinute.map { "limited to \($0)/min" } ?? "banned",
                formatDuration(seconds: ban.expiresAt - now),
                formatDuration(seconds: now - ban.startedAt), ban.originNode, ban.reason,
            ])
        }
        var lines = report.totalBanCount == 0 ? ["no bans"] : table.lines
        if report.totalBanCount > report.bans.count {
            lines.append("and \(report.totalBanCount - report.bans.count) older bans")
        }
        guard !report.blocklists.isEmpty else { return lines }
        var lists = TextTable([("LIST", .left), ("ENTRIES", .right), ("ERROR", .left)])
        for list in report.blocklists { lists.add([list.name, "\(list.entryCount)", list.error ?? ""]) }
        return lines + [""] + lists.lines
    }
}
