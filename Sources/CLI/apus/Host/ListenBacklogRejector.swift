import Control
import Glibc
import Synchronization

/// Rejects the clients waiting in the backlog of systemd's listening sockets when no Apus process can start.
///
/// systemd keeps the sockets open, so clients would connect and hang. Each process that fails to start rejects those
/// waiting before it exits, and systemd soon starts another.
final class ListenBacklogRejector: Sendable {
    /// How long to wait for clients to start sending a request, in milliseconds.
    private static let requestTimeoutMilliseconds: CInt = 200
    /// The number of queued connections that are accepted and then rejected in one batch.
    private static let acceptBatchSize = 512
    /// The age in seconds at which another Apus process is assumed to have started successfully and to be serving clients.
    private static let startupGraceSeconds = 5.0
    private static let serviceUnavailableResponse = Array(
        """
        HTTP/1.1 503 Service Unavailable\r\nContent-Type: text/plain\r\nContent-Length: 23\r\nRetry-After: 5\r\n\
        Connection: close\r\n\r\nno instance can start\r\n
        """.utf8
    )

    private let listeningSockets: Mutex<[CInt]>

    /// Uses the sockets inherited from systemd directly, without duplicating or closing them.
    ///
    /// Closing a duplicate would release the fcntl(2) locks through which this process shows its status to other Apus
    /// processes.
    convenience init() {
        let isMeant = getenv("LISTEN_PID").flatMap { pid_t(String(cString: $0)) } == getpid()
        let count = isMeant ? getenv("LISTEN_FDS").flatMap { CInt(String(cString: $0)) } ?? 0 : 0
        self.init(Array((0..<max(0, count)).lazy.map { 3 + $0 }.prefix { fcntl($0, F_GETFD) >= 0 }))
    }

    /// Creates a rejector for those file descriptors that are listening sockets, without taking ownership of them.
    init(_ sockets: [CInt]) {
        let listening = sockets.filter { socket in
            var (isListening, size) = (CInt(0), socklen_t(MemoryLayout<CInt>.size))
            return getsockopt(socket, SOL_SOCKET, SO_ACCEPTCONN, &isListening, &size) == 0 && isListening != 0
        }
        self.listeningSockets = Mutex(listening)
    }

    /// Stops tracking the listening sockets once the node has started, so that a later failure does not reject queued
    /// clients.
    func releaseSockets() { self.listeningSockets.withLock { $0 = [] } }

    /// Sends 503 to queued HTTP clients and disconnects the others, unless another instance serves the sockets.
    func rejectQueuedClients() {
        defer { self.releaseSockets() }
        let sockets = self.listeningSockets.withLock { $0 }
        guard !sockets.isEmpty, !Self.areServedByAnotherInstance(sockets) else { return }
        for socket in sockets {
            _ = fcntl(socket, F_SETFL, fcntl(socket, F_GETFL) | O_NONBLOCK)
            while case let clients = Self.acceptClients(from: socket), !clients.isEmpty {
                Self.sendServiceUnavailable(to: clients)
            }
        }
    }

    private static func acceptClients(from listeningSocket: CInt) -> [CInt] {
        var clients: [CInt] = []
        while clients.count < Self.acceptBatchSize {
            let client = Glibc.accept(listeningSocket, nil, nil)
            if client >= 0 { clients.append(client) } else if errno != ECONNABORTED && errno != EINTR { break }
        }
        return clients
    }

    private static func sendServiceUnavailable(to clients: [CInt]) {
        let end = ContinuousClock.now + .milliseconds(Int(Self.requestTimeoutMilliseconds))
        var waiting = clients.map { pollfd(fd: $0, events: Int16(POLLIN), revents: 0) }
        while !waiting.isEmpty {
            let rest = (end - .now) / .milliseconds(1)
            guard rest > 0, poll(&waiting, nfds_t(waiting.count), CInt(rest) + 1) > 0 else { break }
            for ready in waiting where ready.revents != 0 { Self.sendServiceUnavailable(to: ready.fd) }
            waiting.removeAll { $0.revents != 0 }
        }
        for client in clients { close(client) }
    }

    private static func sendServiceUnavailable(to client: CInt) {
        var buffer = [UInt8](repeating: 0, count: 65_536)
        let count = recv(client, &buffer, buffer.count, 0)
        // An HTTP method starts with an uppercase letter, and a TLS handshake does not.
        guard count > 0, (UInt8(ascii: "A")...UInt8(ascii: "Z")).contains(buffer[0]) else { return }
        _ = send(client, Self.serviceUnavailableResponse, Self.serviceUnavailableResponse.count, CInt(MSG_NOSIGNAL))
        shutdown(client, CInt(SHUT_WR))
    }

    /// Whether another instance that is past startup holds one of the sockets.
    private static func areServedByAnotherInstance(_ sockets: [CInt]) -> Bool {
        let own = Set(sockets.compactMap { HostConfigurationEnvironment.readLink("/proc/self/fd/\($0)") })
        let uptime = Self.wordsInFile(at: "/proc/uptime").first.flatMap { Double($0) } ?? 0
        return HostConfigurationEnvironment().paths(matching: "/proc/[0-9]*/fd").contains { directory in
            let process = directory.dropLast("/fd".count)
            guard process != "/proc/\(getpid())", let number = Int(process.dropFirst("/proc/".count)),
                HostConfigurationEnvironment.isApusProcess(number),
                let stat = ProcessStat(line: HostConfigurationEnvironment.procFileContents(of: "\(process)/stat")),
                uptime - Double(stat.startTicksSinceBoot) / Double(sysconf(CInt(_SC_CLK_TCK)))
                    > Self.startupGraceSeconds
            else { return false }
            return HostConfigurationEnvironment().paths(matching: "\(directory)/*").contains { path in
                HostConfigurationEnvironment.readLink(path).map(own.contains) ?? false
            }
        }
    }

    private static func wordsInFile(at path: String) -> [Substring] {
        HostConfigurationEnvironment.procFileContents(of: path).split { $0 == " " || $0 == "\n" }
    }
}
