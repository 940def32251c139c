import Base
import HTTPClient
import NIOConcurrencyHelpers
import NIOCore
import NIOPosix

/// An HTTP client for a container engine or the Kubernetes API server, with a dedicated thread.
///
/// The node has no event loops yet at the first request, and reading thousands of objects must not stall its other
/// work.
final class SourceAPIClient: Sendable {
    /// The parts that the first request creates; a later request tries again if that fails.
    private struct State {
        var eventLoop: (any EventLoop)?
        var client: HTTPClient?
    }

    private let caFile: String?
    private let state: NIOLockedValueBox<State> = NIOLockedValueBox(State())

    /// Creates a client that trusts the CAs in a PEM file, or the system's CAs if nil.
    init(trusting caFile: String?) { self.caFile = caFile }

    deinit {
        guard let eventLoop = self.state.withLockedValue({ $0.eventLoop }) else { return }
        Task { try? await eventLoop.shutdownGracefully() }
    }

    func send(_ request: HTTPClient.Request) async throws(HTTPClient.Failure) -> HTTPClient.Response {
        let client: HTTPClient
        do {
            client = try self.state.withLockedValue { state in
                let eventLoop: any EventLoop = try state.eventLoop ?? Self.startEventLoop()
                state.eventLoop = eventLoop
                let client = try state.client ?? HTTPClient(trusting: self.caFile, eventLoop: eventLoop)
                state.client = client
                return client
            }
        } catch {
            throw HTTPClient.Failure(text: "\(error)")
        }
        return try await client.send(request)
    }

    /// Starts an event loop without a SwiftNIO group, which would end the process if it could not start a thread.
    private static func startEventLoop() throws(BlockingQueue.Unavailable) -> any EventLoop {
        let started: NIOLockedValueBox<(any EventLoop)?> = NIOLockedValueBox(nil)
        let isStarted: ConditionLock<Bool> = ConditionLock(value: false)
        let status: CInt = DetachedThread.start {
            MultiThreadedEventLoopGroup.withCurrentThreadAsEventLoop { eventLoop in
                isStarted.lock()
                started.withLockedValue { $0 = eventLoop }
                isStarted.unlock(withValue: true)
            }
        }
        if status == 0 {
            isStarted.lock(whenValue: true)
            isStarted.unlock()
        }
        guard let eventLoop = started.withLockedValue({ $0 }) else { throw BlockingQueue.Unavailable() }
        return eventLoop
    }
}
