import CAres
import Glibc

/// A c-ares channel that queries one list of DNS servers.
///
/// Not thread-safe.
final class NameServerChannel {
    let settings: NameServerSettings
    /// Whether the channel uses only TCP, with a single attempt, for responses too large for UDP.
    let forcesTCP: Bool
    private let channel: OpaquePointer
    private let pendingQueryCounter = PendingQueryCounter()
    /// The EDNS payload size, which avoids IP fragmentation (DNS flag day 2020).
    private static let maxUDPPayloadBytes: CInt = 1_232

    /// The number of pending queries.
    var pendingQueryCount: Int { pendingQueryCounter.value }

    /// Creates a c-ares channel, or returns nil if memory or file descriptors are exhausted.
    init?(_ settings: NameServerSettings, forcesTCP: Bool) {
        self.settings = settings
        self.forcesTCP = forcesTCP
        guard Self.aresInitStatus == ARES_SUCCESS else { return nil }
        var options = cares_options()
        // Accept truncated UDP responses, because DNS over TCP may be blocked. EDNS makes truncation rare.
        options.known.flags =
            forcesTCP || settings.usesTCP ? ARES_FLAG_USEVC : ARES_FLAG_IGNTC | ARES_FLAG_EDNS
        options.known.ednspsz = Self.maxUDPPayloadBytes
        options.known.timeout = CInt(clamping: Int64(settings.timeoutPerServer / .milliseconds(1)))
        options.known.tries = forcesTCP ? 1 : CInt(settings.attemptsPerServer)
        let rotation = settings.rotatesServers ? ARES_OPT_ROTATE : ARES_OPT_NOROTATE
        let mask =
            ARES_OPT_FLAGS | ARES_OPT_TIMEOUTMS | ARES_OPT_TRIES | ARES_OPT_EDNSPSZ | rotation | cares_query_cache
        var handle: OpaquePointer?
        let status = withUnsafeMutableBytes(of: &options) { bytes in
            ares_init_options(&handle, bytes.baseAddress?.assumingMemoryBound(to: ares_options.self), mask)
        }
        guard status == ARES_SUCCESS, let handle else { return nil }
        channel = handle
        // On Debian 12, c-ares rejects the whole DNS server list if an address has a zone, as in `fe80::1%eth0`. Retry
        // without such addresses.
        let lists = [settings.servers, settings.servers.filter { !$0.contains("%") }]
        guard lists.contains(where: { ares_set_servers_ports_csv(handle, $0.joined(separator: ",")) == ARES_SUCCESS })
        else { return nil }
    }

    deinit {
        ares_destroy(channel)
    }

    private static let aresInitStatus = ares_library_init(ARES_LIB_INIT_ALL)

    /// Sends a query.
    ///
    /// Its callback may run before this returns.
    func query(_ question: DNSQuery) {
        pendingQueryCounter.value += 1
        let context = Unmanaged.passRetained(QueryContext(question, pendingQueryCounter))
        ares_query(
            channel,
            question.name,
            CInt(ns_c_in.rawValue),
            CInt(question.type.rawValue),
            { argument, status, _, message, length in
                guard let argument else { return }
                let context = Unmanaged<QueryContext>.fromOpaque(argument).takeRetainedValue()
                context.pending.value -= 1
                let bytes = UnsafeBufferPointer(start: message, count: message == nil ? 0 : Int(length))
                context.question.completion(DNSReply(status: status, message: bytes))
            },
            context.toOpaque()
        )
    }

    /// The c-ares sockets and events to pass to poll(2).
    var pollDescriptors: [pollfd] {
        var sockets = [ares_socket_t](repeating: ARES_SOCKET_BAD, count: Int(ARES_GETSOCK_MAXNUM))
        let bits = ares_getsock(channel, &sockets, CInt(sockets.count))
        return sockets.indices.compactMap { index in
            let isRead = bits & 1 << index != 0
            let isWritten = bits & 1 << (index + sockets.count) != 0
            guard isRead || isWritten else { return nil }
            let events = (isRead ? POLLIN : 0) | (isWritten ? POLLOUT : 0)
            return pollfd(fd: sockets[index], events: Int16(events), revents: 0)
        }
    }

    /// Milliseconds until the next timeout; nil when no query is in progress.
    var nextTimeoutMilliseconds: CInt? {
        var time = timeval()
        guard ares_timeout(channel, nil, &time) != nil else { return nil }
        // Round the timeout up, or the poll loop would spin during its last millisecond.
        return CInt(clamping: time.tv_sec * 1_000 + time.tv_usec / 1_000 + 1)
    }

    /// Lets c-ares process the sockets that poll(2) reported as ready, and any expired timeouts.
    func processEvents(_ pollDescriptors: some Sequence<pollfd>) {
        for wait in pollDescriptors where wait.revents != 0 {
            let isWritable = wait.revents & Int16(POLLOUT) != 0
            // Treat error events as readable, because c-ares detects a socket error by reading.
            let isReadable = wait.revents & ~Int16(POLLOUT) != 0
            ares_process_fd(channel, isReadable ? wait.fd : ARES_SOCKET_BAD, isWritable ? wait.fd : ARES_SOCKET_BAD)
        }
        ares_process_fd(channel, ARES_SOCKET_BAD, ARES_SOCKET_BAD)
    }

    /// The context of a query that c-ares passes to its callback.
    private final class QueryContext {
        let question: DNSQuery
        let pending: PendingQueryCounter

        init(_ question: DNSQuery, _ pending: PendingQueryCounter) {
            self.question = question
            self.pending = pending
        }
    }

    /// Counts in-flight DNS queries.
    ///
    /// It is a separate object because c-ares callbacks may outlive the channel.
    private final class PendingQueryCounter {
        var value = 0
    }
}
