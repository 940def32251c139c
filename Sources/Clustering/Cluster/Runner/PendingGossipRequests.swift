import NIOCore

/// The results that callers expect from the gossip state machine, by request.
///
/// A request yields nil after a timeout, since it would never complete if the state machine restarted meanwhile.
/// Confined to its event loop.
final class PendingGossipRequests<Request: Hashable & Sendable, Value: Sendable>: @unchecked Sendable {
    private let eventLoop: any EventLoop
    private let timeout: TimeAmount
    private var promises: [Request: EventLoopPromise<Value?>] = [:]

    init(timeout: TimeAmount, eventLoop: any EventLoop) {
        (self.timeout, self.eventLoop) = (timeout, eventLoop)
    }

    func contains(_ request: Request) -> Bool { self.promises[request] != nil }

    /// Returns a request's future result, and calls `start` unless the request is already in progress.
    func result(of request: Request, start: () -> Void = {}) -> EventLoopFuture<Value?> {
        if let promise = self.promises[request] { return promise.futureResult }
        let promise = self.eventLoop.makePromise(of: Value?.self)
        self.promises[request] = promise
        let timer = self.eventLoop.scheduleTask(in: self.timeout) { self.complete(request, with: nil) }
        promise.futureResult.whenComplete { _ in timer.cancel() }
        start()
        return promise.futureResult
    }

    /// Delivers a result to all callers that wait for it.
    func complete(_ request: Request, with value: Value?) {
        self.promises.removeValue(forKey: request)?.succeed(value)
    }

    /// Completes all requests with nil.
    func cancelAll() {
        for request in self.promises.keys { self.complete(request, with: nil) }
    }
}
