import Synchronization

/// A one-shot async result, such as a server's bound address or its bind error.
package final class FutureValue<Value: Sendable>: Sendable {
    private typealias Continuation = CheckedContinuation<Value, any Error>

    private enum State {
        /// Holds the waiting callers until the value is resolved.
        case pending([Continuation])
        case resolved(Result<Value, any Error>)
    }

    private let state = Mutex(State.pending([]))

    package init() {}

    package func value() async throws -> Value {
        try await withCheckedThrowingContinuation { continuation in
            let result: Result<Value, any Error>? = self.state.withLock { state in
                switch state {
                case .pending(let waiting):
                    state = .pending(waiting + [continuation])
                    return nil
                case .resolved(let result): return result
                }
            }
            if let result { continuation.resume(with: result) }
        }
    }

    /// Sets the result; later calls are ignored.
    package func resolve(_ result: Result<Value, any Error>) {
        let waiting = self.state.withLock { state -> [Continuation] in
            guard case .pending(let waiting) = state else { return [] }
            state = .resolved(result)
            return waiting
        }
        for continuation in waiting { continuation.resume(with: result) }
    }
}
