import NIOCore
import Routing

/// Sees the backend's final response as it arrives: after retries, and before any rewriting or buffering.
///
/// An observer lasts as long as its exchange, which may be longer than the client and its filter states.
protocol ResponseObserver: AnyObject {
    /// Called with the head, which the worker's parser has just parsed; returns a response to send instead, if any.
    func onHead(_ head: UnsafeRawBufferPointer, _ context: FilterContext) -> SuppliedResponse?

    /// Called with the next body bytes, including their framing.
    func onBody(_ bytes: ByteBuffer, _ context: FilterContext)

    /// Called instead of ``onBody(_:_:)`` if an error page replaces the body.
    func onBodyReplaced(_ context: FilterContext)

    /// Called before Apus responds with an error; returns a response to send instead, if any.
    func onError(_ reason: LocalResponseReason, _ context: FilterContext) -> SuppliedResponse?

    /// Called exactly once, when the exchange ends.
    func onEnd(_ reason: LocalResponseReason?, _ context: FilterContext)

    /// Whether the exchange should go on without its client; asked again while it does.
    func outlivesClient(_ context: FilterContext) -> Bool

    /// Whether the body should be read ahead of a slow client; `hasRoom` is false if the node cannot do that.
    func readsAhead(hasRoom: Bool, _ context: FilterContext) -> Bool

    /// Counts the bytes that are buffered only because of ``readsAhead(hasRoom:_:)``, or releases them if negative.
    func countReadAhead(_ bytes: Int)
}

extension ResponseObserver {
    func onBody(_ bytes: ByteBuffer, _ context: FilterContext) {}
    func onBodyReplaced(_ context: FilterContext) {}
    func onError(_ reason: LocalResponseReason, _ context: FilterContext) -> SuppliedResponse? { nil }
    func onEnd(_ reason: LocalResponseReason?, _ context: FilterContext) {}
    func outlivesClient(_ context: FilterContext) -> Bool { false }
    func readsAhead(hasRoom: Bool, _ context: FilterContext) -> Bool { false }
    func countReadAhead(_ bytes: Int) {}
}
