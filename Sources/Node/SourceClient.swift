import Certificates
import NIOConcurrencyHelpers
import NIOCore
import NIOPosix

/// Asks an engine of containers or an API server, on a thread of its own.
///
/// A node has none yet when it asks for the first time, and reading thousands of objects must not hold up its other work.
final class SourceClient: Sendable {
    private let authorities: String?
    private let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
    /// Nil until the file of the authorities could be read.
    private let client = NIOLockedValueBox<HTTPClient?>(nil)

    /// `authorities`: A PEM file; nil for the system's.
    init(trusting authorities: String?) { self.authorities = authorities }

    deinit { Task { [group] in try? await group.shutdownGracefully() } }

    func send(_ request: HTTPClient.Request) async throws(HTTPClient.Failure) -> HTTPClient.Answer {
        let client: HTTPClient
        do {
            client = try self.client.withLockedValue { known in
                let client = try known ?? HTTPClient(trusting: self.authorities, eventLoop: self.group.next())
                known = client
                return client
            }
        } catch {
            throw HTTPClient.Failure(text: "\(error)")
        }
        return try await client.send(request)
    }
}
