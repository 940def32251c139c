import Gossip
import NIOCore
import NIOPosix

/// A TCP client for gossip that sends one request per connection and reads its response within a timeout.
///
/// Confined to its event loop.
final class GossipTCPClient {
    /// The concurrency limit: the gossip machine's 16 exchanges, plus a join and a state transfer.
    static let maxExchanges = 18

    private let maxExchanges: Int
    private let eventLoop: any EventLoop
    private let maxFrameSize: Int
    private let timeout: TimeAmount
    private var exchanges: [OutboundExchange] = []

    init(
        maxExchanges: Int = GossipTCPClient.maxExchanges,
        maxFrameSize: Int,
        timeout: TimeAmount,
        eventLoop: any EventLoop
    ) {
        self.maxExchanges = maxExchanges
        self.maxFrameSize = maxFrameSize
        self.timeout = timeout
        self.eventLoop = eventLoop
    }

    /// Starts an exchange.
    ///
    /// - Parameters:
    ///   - address: The member's address.
    ///   - request: The sealed request.
    ///   - timeout: The timeout, or nil for the default.
    ///   - precheck: Returns a reason to drop the response, given its header.
    ///   - completion: Called once with the result, unless ``cancelAll()`` comes first.
    /// - Returns: False if too many exchanges are in progress.
    func startExchange(
        to address: SocketAddress,
        request: [UInt8],
        timeout: TimeAmount? = nil,
        precheck: @escaping ([UInt8]) -> PacketDropReason?,
        completion: @escaping (OutboundExchange.Outcome) -> Void
    ) -> Bool {
        guard self.exchanges.count < self.maxExchanges else { return false }
        let exchange = OutboundExchange(
            request: request,
            frame: FrameBuffer(maxSize: self.maxFrameSize, headerSize: SealHeader.maxSize),
            precheck: precheck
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
                    try channel.pipeline.syncOperations.addHandler(bound.value)
                }
            }
            .connect(to: address)
            .whenFailure { _ in bound.value.complete(.failed) }
        return true
    }

    /// Ends all exchanges and reports them as failed.
    func failAll() {
        for exchange in self.exchanges { exchange.complete(.failed) }
    }

    /// Ends all exchanges without calling their completions.
    func cancelAll() {
        let exchanges = self.exchanges
        self.exchanges = []
        for exchange in exchanges {
            exchange.completion = nil
            exchange.complete(.failed)
        }
    }
}
