import Base
import Glibc
import Gossip
import NIOCore
import NIOPosix

/// A TCP client for gossip that sends one request per connection and reads its response within a timeout.
///
/// Confined to its event loop.
final class GossipTCPClient {
    /// The default limit on concurrent gossip TCP requests.
    ///
    /// The gossip state machine issues up to 16 ordinary requests, plus one to join the cluster and one to synchronize
    /// its state.
    static let maxConcurrentRequests = 18

    private let maxConcurrentRequests: Int
    private let eventLoop: any EventLoop
    private let maxFrameSize: Int
    private let timeout: TimeAmount
    private var exchanges: [OutboundGossipHandler] = []

    init(
        maxConcurrentRequests: Int = GossipTCPClient.maxConcurrentRequests,
        maxFrameSize: Int,
        timeout: TimeAmount,
        eventLoop: any EventLoop
    ) {
        self.maxConcurrentRequests = maxConcurrentRequests
        self.maxFrameSize = maxFrameSize
        self.timeout = timeout
        self.eventLoop = eventLoop
    }

    /// Connects to a member, sends one gossip request and reads the response.
    ///
    /// - Parameters:
    ///   - address: The member's address.
    ///   - request: The encrypted request.
    ///   - timeout: The timeout, or nil for the default.
    ///   - validateResponseHeader: Returns a reason to drop the response, given its header.
    ///   - completion: Called once with the result, unless ``cancelAll()`` comes first.
    /// - Returns: False if too many requests are in progress.
    func startExchange(
        to address: SocketAddress,
        request: [UInt8],
        timeout: TimeAmount? = nil,
        validateResponseHeader: @escaping ([UInt8]) -> PacketDropReason?,
        completion: @escaping (OutboundGossipHandler.Outcome) -> Void
    ) -> Bool {
        guard self.exchanges.count < self.maxConcurrentRequests else { return false }
        let exchange = OutboundGossipHandler(
            request: request,
            frame: GossipFrameDecoder(maxSize: self.maxFrameSize, headerSize: SealedMessageHeader.maxSize),
            precheck: validateResponseHeader
        )
        exchange.completion = { [weak self, weak exchange] end in
            self?.exchanges.removeAll { $0 === exchange }
            completion(end)
        }
        self.exchanges.append(exchange)
        let (bound, timeout) = (NIOLoopBound(exchange, eventLoop: self.eventLoop), timeout ?? self.timeout)
        exchange.timeoutTask = self.eventLoop.scheduleTask(in: timeout) { bound.value.timeOut() }
        ClientBootstrap(group: self.eventLoop)
            .connectTimeout(timeout)
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    guard DescriptorBudget.hasRoom(for: .control) else {
                        throw IOError(errnoCode: EMFILE, reason: "socket")
                    }
                    try channel.pipeline.syncOperations.addHandler(bound.value)
                }
            }
            .connect(to: address)
            .whenFailure { _ in bound.value.complete(.failed) }
        return true
    }

    /// Ends all pending gossip TCP requests and reports them as failed.
    func failAll() {
        for exchange in self.exchanges { exchange.complete(.failed) }
    }

    /// Aborts all pending gossip TCP requests without calling their completion handlers.
    func cancelAll() {
        let exchanges = self.exchanges
        self.exchanges = []
        for exchange in exchanges {
            exchange.completion = nil
            exchange.complete(.failed)
        }
    }
}
