import NIOCore
import Routing

/// A filter's data for one request, and the receiver of that request's later events.
///
/// A state is active from the first ``FilterContext/state(_:)`` until ``onComplete(_:_:)``, and active states receive
/// events in the order of their activation. The object is then reused for another request, to avoid an allocation.
/// A request has one state of each type, which all filters that ask for that type share.
class FilterState {
    fileprivate final var isActive = false

    required init() {}

    /// Called before a backend is picked, with the head that the backend will receive.
    func onUpstreamRequest(_ head: inout ByteBuffer, original request: RequestView, _ context: FilterContext) {}

    /// Called before the request enters its pool, if the state has called ``FilterContext/interceptDispatch(with:)``.
    func onDispatch(_ context: FilterContext) -> DispatchResult { .forward }

    /// Called with the head of a backend, file or local response; returns its replacement, or nil to keep it.
    ///
    /// `body` is nil for a local response whose body is already serialized.
    func onResponse(_ head: UnsafeRawBufferPointer, body: ResponseBodyStream?, _ context: FilterContext) -> [UInt8]? {
        nil
    }

    /// Gives up the slots that the request holds, and returns the function that releases them.
    func detachSlots() -> (() -> Void)? { nil }

    /// The client hashes of the `client_limit` slots that the state holds.
    var clientLimitHashes: [UInt64] { [] }

    /// Called exactly once when the request ends, also after an abort; it must clear the state for reuse.
    func onComplete(_ completed: CompletedRequest, _ context: FilterContext) {}
}

/// How a request ended.
struct CompletedRequest {
    /// The status that was sent to the client, or 0 if none was.
    let status: Int
    /// The error with which Apus ended the request, if any.
    let error: LocalResponseReason?
    /// Whether no backend was picked, and no filter supplied a backend's response.
    let isLocal: Bool
}

/// Receives a request's body while it is forwarded, without delaying or changing it.
protocol RequestBodyObserver: AnyObject {
    /// Called before the request body is sent if buffering has changed its `Content-Length` or `Transfer-Encoding`
    /// header.
    func upstreamHeadChanged(to head: ByteBuffer, _ context: FilterContext)
    /// Called with the next body bytes, including their framing.
    func bodyForwarded(_ chunk: ByteBuffer, _ context: FilterContext)
    /// Called once when the whole request has been received.
    func requestEnded(_ context: FilterContext)
}

/// The per-request state of each HTTP filter.
struct FilterStateStore {
    private var allocatedStates: [FilterState] = []
    /// The filter states that the current request has activated.
    private(set) var activeStates: [FilterState] = []
    /// The active state that decides whether the request enters its pool.
    var dispatcher: FilterState?

    mutating func activate<State: FilterState>(_ stateType: State.Type) -> State {
        let index = self.allocatedStates.firstIndex { type(of: $0) == stateType } ?? self.allocatedStates.count
        if index == self.allocatedStates.count { self.allocatedStates.append(State()) }
        let found = unsafeDowncast(self.allocatedStates[index], to: State.self)
        if !found.isActive {
            found.isActive = true
            self.activeStates.append(found)
        }
        return found
    }

    mutating func deactivateAll() {
        for state in self.activeStates { state.isActive = false }
        self.activeStates.removeAll(keepingCapacity: true)
        self.dispatcher = nil
    }
}
