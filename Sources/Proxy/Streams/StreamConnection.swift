import Backends
import Balancing
import EventLoops
import HTTPWire
import NIOCore
import Routing

/// A client's connection to a tcp listener, with the one to a backend that serves it.
///
/// ``StreamStateMachine`` decides; this class and its extensions perform: `+Arrival` what comes before the client's own bytes,
/// `+Dispatch` connecting to a backend, `+Ending` deadlines and ends. Each ``StreamSide`` forwards the bytes that come to it.
/// Confined to its event loop.
final class StreamConnection: TimedObject, PoolClient {
    enum DeadlinePurpose {
        /// The next of what comes before the client's own bytes.
        case arrival
        case room
        /// The connection to a backend, its handshake included.
        case connecting
        /// The client's first bytes, for which the end of the handshake with the backend waits.
        case firstBytes
        /// The next check for activity.
        case silence
        /// The end of a side that still sends when the other one is gone.
        case lingering
    }

    /// What comes before the client's own bytes, in this order.
    enum Arrival {
        case introduction
        case hello
        case handshake
    }

    let worker: Worker
    let listener: LoopListener
    var machine = StreamStateMachine()
    var purpose = DeadlinePurpose.arrival

    // The client.
    /// Nil before the connection is made and once it is gone.
    var client: StreamSide?
    /// What is still to come, the next first.
    var arrivals: [Arrival] = []
    /// Reads the ClientHello where this node ends the client's TLS; nil once that is done.
    var helloHandler: ClientHelloHandler?
    /// Reads the ClientHello where TLS is passed through.
    var helloReader = ClientHelloReader()
    var clientTLS: ClientTLS?
    var hello: ClientHello?
    var source = RequestClient()
    /// What counts for the client until the end, where there is a limit on that.
    var counted: CountedConnection?
    /// The client's PROXY header; nil without one.
    var introduction: ProxyHeader?
    /// What the client sent before there was a backend: one read, and what the kernel held when the client had ended.
    var held: ByteBuffer?

    // The backend.
    var pool: LoopPool?
    var backend: LoopBackend?
    /// The stream's slot at ``backend``; nil while it is in flight nowhere.
    var lease: Lease?
    var upstream: StreamSide?
    /// The backend's addresses that are being tried; nil once one has accepted, or none has.
    var round: AddressRound?
    var tried = TriedBackends()
    var hashKey: UInt64 = 0

    var record = StreamRecord()
    /// Whether the node counts it as under way: from when a backend is looked for.
    var isInFlight = false
    /// Quarters of the idle time in which nothing has passed.
    var quietQuarters = 0
    /// Bytes that the sides had not taken at the last check.
    var untakenBytes = 0

    // Links of the worker's list of streams and of the pool's queue.
    var nextStream: StreamConnection?
    unowned(unsafe) var previousStream: StreamConnection?
    var isWaiting = false
    var waitingAfter: (any PoolClient)?
    unowned(unsafe) var waitingBefore: (any PoolClient)?
    var cameAt: UInt64 { self.record.started }

    init(worker: Worker, listener: LoopListener) {
        self.worker = worker
        self.listener = listener
    }

    // MARK: Bytes

    /// Bytes are forwarded from one side to the other.
    func passed(_ count: Int, from side: StreamStateMachine.Side) {
        self.quietQuarters = 0
        self.machine.passed()
        switch side {
        case .client:
            self.record.received(count)
        case .backend:
            if self.record.bytesOut == 0, let backend = self.backend {
                self.pool?.recordSuccess(backend: backend)
                if backend.speaksFirst != true { backend.speaksFirst = self.record.bytesIn == 0 }
            }
            self.record.sent(count)
        }
    }

    /// Bytes were thrown away, since the other side takes nothing any more.
    ///
    /// That does not restart the idle timeout. But no other backend can take the stream over, since it would miss these bytes.
    func lost() { self.machine.passed() }

    /// Whether to read from a side while the other one is not connected: for what comes first, or so that its peer can finish.
    ///
    /// A client's own bytes wait in the kernel until there is a backend.
    func listens(to side: StreamStateMachine.Side) -> Bool {
        switch self.machine.phase {
        case .arriving, .open, .over: true
        case .seeking, .connecting: side == .backend
        }
    }

    // MARK: Time

    /// Sets the only deadline.
    func arm(_ purpose: DeadlinePurpose, now: UInt64, after nanoseconds: UInt64) {
        self.purpose = purpose
        self.worker.timers.set(self, now: now, after: nanoseconds)
    }

    override func deadlineReached(now: UInt64) {
        switch self.purpose {
        case .arrival: self.arrivalIsLate(now: now)
        case .room: self.end(.queueTimeout)
        case .connecting: self.backendIsLate(now: now)
        case .firstBytes: self.stopAwaitingFirstBytes(now: now)
        case .silence: self.lookForSilence(now: now)
        case .lingering: self.endLingering(now: now)
        }
    }
}
