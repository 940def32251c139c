import ApusConfiguration
import Base
package import Logging
package import NIOCore
import NIOHTTP1
import Synchronization

/// Serves a node's dashboard on loopback, for an admin API that is on a Unix socket or requires a token.
///
/// Only the dashboard's requests are forwarded. ``DashboardSession`` authenticates them.
package final class DashboardProxy: Sendable {
    /// Authenticates requests and forwards them to the node.
    fileprivate final class Forwarder: Sendable {
        let session: Mutex<DashboardSession>
        let client: AdminClient

        init(_ session: DashboardSession, _ client: AdminClient) {
            self.session = Mutex(session)
            self.client = client
        }
    }

    private let oneTimeLoginPath: String
    private let server: ControlServer

    /// Creates a proxy, which does not listen until ``run()``.
    ///
    /// - Parameters:
    ///   - client: Sends requests to the node.
    ///   - port: The loopback port, or 0 for an ephemeral port.
    ///   - group: The event loop group to run on.
    ///   - logger: Receives errors.
    package init(to client: AdminClient, port: Int, group: any EventLoopGroup, logger: Logger) {
        let (session, path) = DashboardSession.makeWithOneTimeLoginLink()
        let forwarder = Forwarder(session, client)
        self.oneTimeLoginPath = path
        server = ControlServer(name: "page", endpoint: .ip("127.0.0.1", port: port), group: group, logger: logger) {
            await forwarder.respond(to: $0)
        }
    }

    /// The single-use link that opens the dashboard.
    ///
    /// Waits until the server is listening, and throws ``ControlServerError`` if it cannot listen.
    package var oneTimeLoginURL: String {
        get async throws { "http://\(try await server.boundAddress.text)\(oneTimeLoginPath)" }
    }

    /// Serves until ``stop()``; throws ``ControlServerError`` when it cannot listen.
    package func run() async throws { try await server.run() }

    package func stop() async { await server.stop() }
}

extension DashboardProxy.Forwarder {
    /// Waits for responses from the admin API.
    private static let queue: BlockingQueue = BlockingQueue(maxThreads: 16)

    /// An HTML page that redirects from the single-use login link to the dashboard.
    ///
    /// After an HTTP redirect, browsers would treat the request as cross-site and omit the `SameSite=Strict` session
    /// cookie.
    private static let postLoginRedirectHTML = """
        <!doctype html>
        <meta charset="utf-8">
        <meta http-equiv="refresh" content="0;url=./">
        <title>Apus</title>
        <link rel="icon" href="page.svg" type="image/svg+xml">

        """

    private static let forwardedReportPaths: [String] = [
        "/v1/cluster", "/v1/cluster/history", BanAdminRoutes.path, RequestInspectionRoutes.paths.requests,
        RequestInspectionRoutes.paths.top,
    ]

    fileprivate func respond(to request: ControlRequest) async -> ControlResponse {
        let (verdict, cookie) = session.withLock { ($0.authorize(request), $0.setCookieHeaderValue) }
        switch verdict {
        case .reject(let status, let message): return .error(status, message)
        case .startSession:
            let file = DashboardAsset(
                path: "/",
                contentType: "text/html; charset=utf-8",
                body: ByteBuffer(string: Self.postLoginRedirectHTML)
            )
            var response = ControlResponse.asset(file)
            response.headers.add(name: "Set-Cookie", value: cookie)
            return response
        case .forward(let path): return await forward(request, to: path)
        }
    }

    private func forward(_ request: ControlRequest, to path: String) async -> ControlResponse {
        let query = request.query.isEmpty ? "" : "?\(request.query)"
        switch request.method {
        case .GET where path == "/v1/cluster/events":
            let first = await send(.GET, "/v1/cluster\(query)")
            guard first.status == .ok else { return first }
            return .eventStream(startingWith: first) {
                let next = await self.send(.GET, "/v1/cluster\(query)")
                // End the event stream if the node returns an error. The dashboard then reconnects and gets the error as an HTTP response.
                return next.status == .ok ? next.body : nil
            }
        case .GET where Self.forwardedReportPaths.contains(path):
            return await send(.GET, path + query)
        case .GET:
            guard var file = DashboardAsset.all.first(where: { $0.path == path }) else { break }
            let response = await send(.GET, path)
            guard response.status == .ok else { return response }
            file.body = response.body
            return .asset(file)
        case .PUT where BackendAdminAPIPath.matches(path):
            return await send(.PUT, path, String(decoding: request.body, as: UTF8.self))
        case .POST where path == BanAdminRoutes.path, .DELETE where path == BanAdminRoutes.path:
            return await send(
                request.method,
                path,
                BanAdminRoutes.addingOperatorAddress(AdminClient.sshClientAddress, toRequestBody: request.body)
            )
        default: break
        }
        return .error(.notFound, "the dashboard does not serve \(request.method) \(path)")
    }

    /// Sends a request to the node from a blocking queue.
    private func send(_ method: HTTPMethod, _ target: String, _ json: String? = nil) async -> ControlResponse {
        let client = self.client
        do {
            let response = try await Self.queue.run {
                try client.forwardRequest(method: method.rawValue, target: target, jsonBody: json)
            }
            return .forwardedJSON(HTTPResponseStatus(statusCode: response.status), response.body)
        } catch {
            return .error(.serviceUnavailable, "\(error)")
        }
    }
}
