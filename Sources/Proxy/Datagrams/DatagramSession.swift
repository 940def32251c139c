import Balancing
import EventLoops
import Glibc
import NIOCore
import Routing

/// A UDP session between one client (address and port) and one backend.
///
/// Each session has a socket connected to the backend, which demultiplexes responses and receives ICMP errors. A
/// session counts as in flight for its whole life.
///
/// Confined to its event loop.
final class DatagramSession: SocketSource {
    /// The largest datagram that is buffered for a retry: the Ethernet MTU.
    private static let keptBytesMax = 1_500

    let path: DatagramPath
    unowned(unsafe) let listener: DatagramListener
    /// The pool that the session's backend belongs to.
    var pool: LoopPool
    /// The last backend; nil before the first.
    var backend: LoopBackend?
    /// The socket that is connected to the backend; -1 without.
    var upstream: CInt = -1
    /// The address that the socket is connected to; nil before the first.
    var address: SocketAddress?
    /// The number of backend addresses that have failed since the last response.
    var refusals = 0
    /// The session's slot at the backend; nil without a socket.
    var lease: Lease?
    /// The backends that have failed since the last response.
    var tried = TriedBackends()
    /// The client's first datagram, buffered for failover until a response arrives.
    var unanswered: [UInt8]?
    /// When the session stops using an address that has left DNS, or `UInt64.max` for never.
    var leavesAt = UInt64.max
    /// The number of backend failures over the whole session.
    var retries = 0

    /// The session's slot in `client_limit`, if one is set.
    var counted: ClientConnectionSlot?

    var course: UDPSessionProgress
    private let began: UInt64
    private var requestBytes: UInt64 = 0
    private var answerBytes: UInt64 = 0
    private var isEnded = false

    // Intrusive list links, maintained by `UnverifiedSessionQueue`.
    var isNewcomer = false
    unowned(unsafe) var newcomerBefore: DatagramSession?
    unowned(unsafe) var newcomerAfter: DatagramSession?

    /// A session without a backend; the first datagram picks one.
    init(_ path: DatagramPath, pool: LoopPool, listener: DatagramListener, now: UInt64) {
        self.path = path
        self.listener = listener
        self.pool = pool
        self.course = UDPSessionProgress(responses: listener.settings.responses)
        self.began = now
    }

    private var batch: DatagramBatch { self.listener.datagrams.batch }

    /// Forwards the client datagrams in one slot of the batch.
    func clientSent(_ slot: Int, _ arrival: ReceivedDatagrams, now: UInt64) {
        self.reviewBackend(now: now)
        self.course.clientSent(arrival.count, now: now)
        if self.isNewcomer, self.course.isProven { self.listener.becameProven(self) }
        self.requestBytes &+= UInt64(arrival.bytes)
        let batch = self.batch
        switch self.deliver(mayRepeat: true, now: now, { batch.forward(slot, arrival, to: $0) }) {
        case .sent(let code):
            if code != 0 { self.listener.lose(arrival.count, .toBackend) }
        case .nowhere(let end):
            self.listener.lose(arrival.count, .noBackend)
            self.end(end, now: now)
            return
        }
        if self.course.answers == 0, self.unanswered == nil, arrival.bytes <= Self.keptBytesMax, arrival.count == 1 {
            self.unanswered = Array(batch.content(slot, arrival))
        }
        if self.course.isOver { self.end(.answered, now: now) } else { self.listener.arm(self, now: now) }
    }

    /// Handles responses or an ICMP error from the backend.
    override func becameReady(_ events: SocketEvents, now: UInt64) {
        guard self.upstream >= 0 else { return }
        let limit = self.course.missing ?? DatagramBatch.slotCount
        switch self.batch.receiveAnswers(from: self.upstream, atMost: max(1, limit), for: self.listener.outlet) {
        case .datagrams(let slots): self.backendSent(slots, now: now)
        case .failure(let code) where DatagramSocket.isOutOfReach(code): self.backendRefused(code, now: now)
        case .failure: if events.contains(.failed) { DatagramSocket.dropError(of: self.upstream) }
        }
    }

    private func backendSent(_ slots: Range<Int>, now: UInt64) {
        if let backend = self.backend { self.pool.recordSuccess(backend: backend) }
        self.tried = TriedBackends()
        self.refusals = 0
        self.unanswered = nil
        let batch = self.batch
        for slot in slots {
            let arrival = batch.arrival(slot, batch.remarks(slot))
            batch.answer(slot, arrival, to: self.path)
            self.course.backendSent(arrival.count)
            self.answerBytes &+= UInt64(arrival.bytes)
            self.listener.answered(arrival)
        }
        guard self.course.isOver else {
            self.listener.arm(self, now: now)
            return
        }
        self.pool.metrics.duration.record(nanoseconds: now &- self.began)
        self.end(.answered, now: now)
    }

    /// The idle timeout has passed.
    override func deadlineReached(now: UInt64) {
        self.end((self.course.missing ?? 0) > 0 ? .unanswered : .idle, now: now)
    }

    /// Ends the session at its backend and its listener; further calls do nothing.
    func end(_ end: UDPSessionEndReason, now: UInt64) {
        guard !self.isEnded else { return }
        self.isEnded = true
        self.leaveBackend(now: now)
        self.pool.metrics.requestBytes &+= self.requestBytes
        self.pool.metrics.responseBytes &+= self.answerBytes
        self.log(end, now: now)
        self.listener.ended(self, end)
    }

    private func log(_ end: UDPSessionEndReason, now: UInt64) {
        let worker = self.listener.worker
        guard let log = worker.accessLog else { return }
        let record = UDPSessionLogRecord(
            client: self.path.client.addressText,
            listener: self.listener.listener.name,
            pool: self.pool,
            backend: self.backend?.shared,
            end: end,
            retries: self.retries,
            requests: (self.course.requests, self.requestBytes),
            answers: (self.course.answers, self.answerBytes),
            nanoseconds: now &- self.began
        )
        var line = worker.buffers.take()
        log.write(record, &line)
        worker.buffers.giveBack(line)
    }
}
