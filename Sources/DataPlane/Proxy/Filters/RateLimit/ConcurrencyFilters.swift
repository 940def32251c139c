import Backends
import ClientLimits
import HTTPWire
import NIOCore
import Routing

/// Applies a `client_limit`, which bounds the concurrent requests of each client.
final class ClientConcurrencyLimitFilter: HTTPFilter {
    private let limiter: ClientConcurrencyLimiter

    init(_ limiter: ClientConcurrencyLimiter) { self.limiter = limiter }

    func onRequest(_ request: RequestView, _ context: FilterContext) -> FilterResult {
        guard !context.hasProxyProtocolLocalCommand else { return .next }
        switch self.limiter.admit(request) {
        case .unlimited: break
        case .counted(let slot): context.state(AcquiredConcurrencySlots.self).clientSlots.append(slot)
        case .rejected: return self.waitForSlot(request, context)
        }
        return .next
    }

    private func waitForSlot(_ request: RequestView, _ context: FilterContext) -> FilterResult {
        guard let queue = self.limiter.queue(for: request),
            let wait = ClientSlotWait(in: queue, for: ClientSlotWait.requestTimeout, on: context.worker.eventLoop)
        else { return self.reject(context) }
        context.state(AcquiredConcurrencySlots.self).wait = wait
        context.worker.clients.capacity.halfClosedClients.evictOne(holding: queue.clientHash)
        return .suspend { suspended in
            wait.completion = { slot in
                if !suspended.isSuspended { slot?.release() }
                suspended.resume { request, context in
                    guard let slot else { return self.reject(context) }
                    context.state(AcquiredConcurrencySlots.self).clientSlots.append(slot)
                    return PostAuthLimitsFilter.resume(request, context)
                }
            }
        }
    }

    private func reject(_ context: FilterContext) -> FilterResult {
        if self.limiter.keyExtractor.isKeySharedByUnrelatedClients { context.setRejectionCause(.blameless) }
        return .reject(RequestRejection(.clientLimit, usesRouteSettings: true))
    }
}

/// Applies the `max_requests` of a listener or the node, which bounds the concurrent requests of all clients.
final class MaxConcurrentRequestsFilter: HTTPFilter {
    private let requestSemaphore: NonBlockingSemaphore
    /// The listener's half-closed clients, or nil if the limit is the node's.
    private let halfClosedClients: HalfClosedClients?

    init(_ counter: NonBlockingSemaphore) { (self.requestSemaphore, self.halfClosedClients) = (counter, nil) }

    init(listener limits: ListenerConcurrencyLimits) {
        (self.requestSemaphore, self.halfClosedClients) = (limits.inFlightRequestSemaphore, limits.halfClosedClients)
    }

    func onRequest(_ request: RequestView, _ context: FilterContext) -> FilterResult {
        if !self.requestSemaphore.tryAcquire() {
            guard (self.halfClosedClients ?? context.worker.clients.capacity.halfClosedClients).evictOldest() else {
                return .reject(RequestRejection(.requestLimit, usesRouteSettings: true))
            }
            self.requestSemaphore.forceAcquire()
        }
        context.state(AcquiredConcurrencySlots.self).maxRequestsSemaphores.append(self.requestSemaphore)
        return .next
    }
}

/// The concurrency slots that a request holds until it ends, even if a later filter rejects it.
private final class AcquiredConcurrencySlots: FilterState {
    var clientSlots: [ClientConnectionSlot] = []
    var maxRequestsSemaphores: [NonBlockingSemaphore] = []
    var wait: ClientSlotWait?

    override func onComplete(_ completed: CompletedRequest, _ context: FilterContext) { self.release() }

    override var clientLimitHashes: [UInt64] { self.clientSlots.map(\.clientHash) }

    override func detachSlots() -> (() -> Void)? {
        let holder: AcquiredConcurrencySlots = AcquiredConcurrencySlots()
        swap(&holder.clientSlots, &self.clientSlots)
        swap(&holder.maxRequestsSemaphores, &self.maxRequestsSemaphores)
        return holder.release
    }

    private func release() {
        self.wait.take()?.cancel()
        while let counter = self.maxRequestsSemaphores.popLast() { counter.release() }
        while let slot = self.clientSlots.popLast() { slot.release() }
    }
}
