import Base
import NIOCore

extension BlockingQueue {
    /// Runs `work` on one of the threads, then passes its result to `then` on the event loop.
    ///
    /// The result is nil if no thread can be started.
    func run<Value: Sendable>(
        on eventLoop: any EventLoop,
        _ work: @escaping @Sendable () -> Value,
        then: @escaping @Sendable (Value?) -> Void
    ) {
        let isQueued: Bool = self.submit {
            let value = work()
            eventLoop.execute { then(value) }
        }
        if !isQueued { eventLoop.execute { then(nil) } }
    }
}
