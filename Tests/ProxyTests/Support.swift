import Base
import NIOCore
import NIOEmbedded
import TestSupport

@testable import ApusConfiguration
@testable import Proxy

extension Sample {
    /// The default loop is thread-safe, because a test may release its worker on another thread after an `await`.
    static func worker(_ eventLoop: any EventLoop = NIOAsyncTestingEventLoop()) -> Worker {
        Worker(
            index: 0,
            eventLoop: eventLoop,
            seed: 1,
            accessLog: nil,
            errorResponseWriter: ErrorResponseWriter(nodeName: "lb-1")
        )
    }

    static func listener(routes: [Route] = [Route(match: Route.Match(), pool: 0)]) throws -> PerLoopListenerState {
        let listener = Listener(
            name: "web",
            address: .ip("127.0.0.1", port: 0),
            routes: routes,
            limits: .defaults,
            timeouts: .defaults
        )
        return PerLoopListenerState(
            ListenerSnapshot(try ListenerSettings(listener, fallbackHost: "127.0.0.1:80", tls: nil))
        )
    }

    static func backend(_ name: String, _ address: Endpoint, maxConnections: Int? = nil) -> Pool.Backend {
        Pool.Backend(name: name, address: address, weight: 1, maxConnections: maxConnections)
    }

    static func pool(_ backends: [Pool.Backend], queueLimit: Int = 4) -> Pool {
        var pool = Pool(name: "api")
        pool.backends = backends
        pool.queue.maxQueuedRequests = queueLimit
        return pool
    }
}
