import ApusConfiguration
package import Logging
package import NIOCore
import NIOHTTP1
import NIOPosix
import Synchronization

/// Serves a node's page on loopback, for users whose browser cannot reach the node itself: its API is on a Unix socket, or needs
/// a token.
///
/// It passes on the page's own requests, and nothing else. ``PageVisitor`` says who may send them.
package final class PageRelay: Sendable {
    /// What requests are checked by, and the client that passes them on to the node.
    fileprivate final class Asking: Sendable {
        let visitor: Mutex<PageVisitor>
        let client: AdminClient

        init(_ visitor: PageVisitor, _ client: AdminClient) {
            self.visitor = Mutex(visitor)
            self.client = client
        }
    }

    private let path: String
    private let server: ControlServer

    /// Describes a relay; nothing is opened before ``run()``.
    ///
    /// - Parameters:
    ///   - client: Sends requests to the node.
    ///   - port: The port on loopback; 0 for the kernel's choice.
    ///   - group: Where it runs.
    ///   - logger: For what goes wrong.
    package init(to client: AdminClient, port: Int, group: any EventLoopGroup, logger: Logger) {
        let (visitor, path) = PageVisitor.random()
        let asking = Asking(visitor, client)
        self.path = path
        server = ControlServer(name: "page", endpoint: .ip("127.0.0.1", port: port), group: group, logger: logger) {
            await asking.respond(to: $0)
        }
    }

    /// The link that opens the page, and works once; waits until the page is served.
    ///
    /// Throws ``ControlError`` when it cannot be.
    package var link: String {
        get async throws { "http://\(try await server.boundAddress.text)\(path)" }
    }

    /// Serves until ``stop()``; throws ``ControlError`` when it cannot listen.
    package func run() async throws { try await server.run() }

    package func stop() async { await server.stop() }
}

extension PageRelay.Asking {
    /// A document that leads from the link to the page.
    ///
    /// After a redirect, browsers would take the request for one of the site that the link stood on, and not send the cookie.
    private static let welcome = """
        <!doctype html>
        <meta charset="utf-8">
        <meta http-equiv="refresh" content="0;url=./">
        <title>Apus</title>
        <link rel="icon" href="page.svg" type="image/svg+xml">

        """

    private static let reports: [String] = [
        "/v1/cluster", "/v1/cluster/history", BanRoutes.path, RequestRoutes.paths.requests, RequestRoutes.paths.top,
    ]

    fileprivate func respond(to request: ControlRequest) async -> ControlResponse {
        let (decision, cookie) = visitor.withLock { ($0.decide(request), $0.cookie) }
        switch decision {
        case .refuse(let status, let message): return .error(status, message)
        case .welcome:
            let file = PageFile(path: "/", type: "text/html; charset=utf-8", body: ByteBuffer(string: Self.welcome))
            var response = ControlResponse.page(file)
            response.headers.add(name: "Set-Cookie", value: cookie)
            return response
        case .pass(let path): return await pass(request, to: path)
        }
    }

    private func pass(_ request: ControlRequest, to path: String) async -> ControlResponse {
        let query = request.query.isEmpty ? "" : "?\(request.query)"
        switch request.method {
        case .GET where path == "/v1/cluster/events":
            let first = await ask(.GET, "/v1/cluster\(query)")
            guard first.status == .ok else { return first }
            return .events(first) {
                let next = await self.ask(.GET, "/v1/cluster\(query)")
                // The page then connects again, and gets the error as an answer.
                return next.status == .ok ? next.body : nil
            }
        case .GET where Self.reports.contains(path):
            return await ask(.GET, path + query)
        case .GET:
            guard var file = PageFile.all.first(where: { $0.path == path }) else { break }
            let answer = await ask(.GET, path)
            guard answer.status == .ok else { return answer }
            file.body = answer.body
            return .page(file)
        case .PUT where BackendPath.matches(path):
            return await ask(.PUT, path, String(decoding: request.body, as: UTF8.self))
        case .POST where path == BanRoutes.path, .DELETE where path == BanRoutes.path:
            return await ask(request.method, path, BanRoutes.naming(AdminClient.operatorAddress, in: request.body))
        default: break
        }
        return .error(.notFound, "the page has no use for \(request.method) \(path)")
    }

    /// Asks the node, on a thread that may wait.
    private func ask(_ method: HTTPMethod, _ target: String, _ json: String? = nil) async -> ControlResponse {
        let client = self.client
        do {
            let answer = try await NIOThreadPool.singleton.runIfActive {
                try client.pass(method.rawValue, target, json)
            }
            return .passed(HTTPResponseStatus(statusCode: answer.status), answer.body)
        } catch {
            return .error(.serviceUnavailable, "\(error)")
        }
    }
}
