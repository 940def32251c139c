import Base
import CLinux
import Glibc
import Synchronization

struct DNSQuery: Sendable {
    /// The fully qualified name, without a trailing dot.
    var name: String
    var type: DNSRecordType
    var settings: NameServerSettings
    /// Whether to use TCP, because a UDP response may be truncated.
    var forcesTCP = false
    /// Called once with the reply, on the DNS thread.
    var completion: @Sendable (DNSReply) -> Void
}

/// Runs concurrent DNS queries on a dedicated thread.
final class DNSClient: Sendable {
    /// The maximum number of queries in flight; others wait.
    ///
    /// dnsmasq rejects more than 150.
    private static let maxConcurrentQueries = 100

    private struct PendingQueryQueue {
        var queries: [DNSQuery] = []
        var isStopped = false
    }

    /// An eventfd that wakes the DNS thread; that thread is responsible for closing it.
    private let wakeupDescriptor: CInt
    private let pendingQueries = Mutex(PendingQueryQueue())

    /// Starts the DNS client's thread, which runs until ``stop()``.
    init() {
        let wakeupDescriptor = clinux_eventfd(0, O_CLOEXEC | O_NONBLOCK)
        precondition(
            wakeupDescriptor >= 0,
            "cannot create the DNS client's eventfd: \(String(cString: strerror(errno)))"
        )
        self.wakeupDescriptor = wakeupDescriptor
        precondition(DetachedThread.start { self.run() } == 0, "cannot start the DNS client's thread")
    }

    func query(
        _ name: String,
        _ type: DNSRecordType,
        using settings: NameServerSettings,
        forcesTCP: Bool = false
    ) async -> DNSReply {
        await withCheckedContinuation { continuation in
            let question = DNSQuery(name: name, type: type, settings: settings, forcesTCP: forcesTCP) {
                continuation.resume(returning: $0)
            }
            updateQueueAndWakeThread { $0.queries.append(question) }
        }
    }

    /// Stops the DNS client's thread.
    ///
    /// No query may be sent afterwards.
    func stop() {
        updateQueueAndWakeThread { $0.isStopped = true }
    }

    private func updateQueueAndWakeThread(_ change: (inout PendingQueryQueue) -> Void) {
        pendingQueries.withLock { inbox in
            change(&inbox)
            // Write under the lock, because the thread closes the descriptor once it sees `isStopped`.
            var one: UInt64 = 1
            _ = write(wakeupDescriptor, &one, MemoryLayout<UInt64>.size)
        }
    }

    // MARK: DNS thread

    private func run() {
        var channels: [NameServerChannel] = []
        var waiting: [DNSQuery] = []
        while true {
            let (new, isStopped) = pendingQueries.withLock { inbox in
                defer { inbox.queries = [] }
                return (inbox.queries, inbox.isStopped)
            }
            if isStopped { break }
            waiting += new
            var sent = 0
            while sent < waiting.count, channels.reduce(0, { $0 + $1.pendingQueryCount }) < Self.maxConcurrentQueries {
                Self.send(waiting[sent], on: &channels)
                sent += 1
            }
            waiting.removeFirst(sent)
            pollAndProcessEvents(on: channels)
        }
        close(wakeupDescriptor)
    }

    /// Sends a query on the c-ares channel that matches its settings.
    ///
    /// Channels with outdated settings are closed once idle.
    private static func send(_ question: DNSQuery, on channels: inout [NameServerChannel]) {
        let forcesTCP = question.forcesTCP
        if let channel = channels.first(where: {
            $0.forcesTCP == forcesTCP && $0.settings == question.settings
        }) {
            return channel.query(question)
        }
        channels.removeAll { $0.pendingQueryCount == 0 && $0.settings != question.settings }
        guard let channel = NameServerChannel(question.settings, forcesTCP: forcesTCP) else {
            return question.completion(.failure)
        }
        channels.append(channel)
        channel.query(question)
    }

    /// Waits for socket events or new DNS queries, and lets the c-ares channels process them.
    private func pollAndProcessEvents(on channels: [NameServerChannel]) {
        var waits = [pollfd(fd: wakeupDescriptor, events: Int16(POLLIN), revents: 0)]
        let ranges = channels.map { channel in
            let start = waits.count
            waits += channel.pollDescriptors
            return start..<waits.count
        }
        _ = poll(&waits, nfds_t(waits.count), channels.compactMap(\.nextTimeoutMilliseconds).min() ?? -1)
        var rung: UInt64 = 0
        if waits[0].revents != 0 { _ = read(wakeupDescriptor, &rung, MemoryLayout<UInt64>.size) }
        for (channel, range) in zip(channels, ranges) { channel.processEvents(waits[range]) }
    }
}
