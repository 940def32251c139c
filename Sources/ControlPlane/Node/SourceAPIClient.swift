import HTTPClient
import NIOConcurrencyHelpers
import NIOCore
import NIOPosix

/// An HTTP client for a container engine or the Kubernetes API server, with a dedicated thread.
///
/// The node has no event loops yet at the first request, and reading thousands of objects must not stall its other
/// work.
final class SourceAPIClient: Sendable {
    private let caFile: String?
    private let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
    /// The underlying HTTP client, or nil until the CA file has been loaded.
    private let client = NIOLockedValueBox<HTTPClient?>(nil)

    /// Creates a client that trusts the CAs in a PEM file, or the system's CAs if nil.
    init(trusting caFile: String?) { self.caFile = caFile }

    deinit { Task { [group] in try? await group.shutdownGracefully() } }

    func send(_ request: HTTPClient.Request) async throws(HTTPClient.Failure) -> HTTPClient.Response {
        let client: HTTPClient
        do {
            client = try self.client.withLockedValue { known in
                let client = try known ?? HTTPClient(trusting: self.caFile, eventLoop: self.group.next())
                known = client
                return client
            }
        } catch {
            throw HTTPClient.Failure(text: "\(error)")
        }
        return try await client.send(request)
    }
}
