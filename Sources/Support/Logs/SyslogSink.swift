import Base
import Glibc

/// Sends log lines to a syslog server, one message per line.
///
/// Multiple addresses are tried in order, starting with the last one that worked (RFC 6724 section 2).
final class SyslogSink: LogSink {
    private let server: SyslogServer
    private var formatter: SyslogFormatter
    private let resolver: SyslogHostResolver?
    private var socket: CInt = -1
    private var addresses: [SocketAddressBytes] = []
    /// The index of the syslog server address that is in use or will be tried next.
    private var addressIndex = 0
    /// The number of syslog server addresses tried since the last success.
    private var triedAddressCount = 0
    private var isConnecting = false
    /// The unsent bytes of a partly sent TCP message, and the length of the log line that it came from.
    private var unsentRemainder: (message: ArraySlice<UInt8>, line: Int)?
    private var unconfirmedDatagrams = SyslogResendBuffer()

    /// Creates a sink.
    ///
    /// - Parameters:
    ///   - server: The syslog server.
    ///   - hasSeverities: Whether lines start with a severity prefix; otherwise such a prefix is plain text.
    ///   - addresses: The server's addresses, if they need no lookup.
    init(_ server: SyslogServer, hasSeverities: Bool, at addresses: [SocketAddressBytes]? = nil) {
        self.server = server
        self.formatter = SyslogFormatter(server, hasSeverities: hasSeverities)
        self.resolver =
            switch server.address {
            case .unix: nil
            case .udp(let host, let port), .tcp(let host, let port):
                SyslogHostResolver(host, port: port, known: addresses)
            }
    }

    var writeErrorPrefix: String {
        switch self.server.address {
        case .unix(let path): "cannot reach the syslog server at \(path)"
        case .udp(let host, let port), .tcp(let host, let port): "cannot reach the syslog server \(host):\(port)"
        }
    }

    private var usesTCP: Bool { if case .tcp = self.server.address { true } else { false } }

    // MARK: Opening

    func open() throws(LogDestinationError) {
        guard self.socket < 0 else { return }
        let addresses = try self.resolveServerAddresses()
        if addresses != self.addresses { (self.addresses, self.addressIndex) = (addresses, 0) }
        self.triedAddressCount = 0
        let code = self.connectToNextReturningErrno()
        if code != 0 { throw LogDestinationError(failedOperation: self.writeErrorPrefix, errno: code) }
    }

    private func resolveServerAddresses() throws(LogDestinationError) -> [SocketAddressBytes] {
        if case .unix(let path) = self.server.address {
            guard let address = SocketAddressBytes(unixPath: path) else {
                throw LogDestinationError(failedOperation: self.writeErrorPrefix, errno: ENAMETOOLONG)
            }
            return [address]
        }
        switch self.resolver?.lookupResult {
        case .found(let addresses): return addresses
        case .failed(let reason):
            throw LogDestinationError(failedOperation: "cannot resolve syslog server: \(reason)", errno: 0)
        case .inProgress, nil:
            throw LogDestinationError(failedOperation: "resolving the syslog server's name", errno: EINPROGRESS)
        }
    }

    /// Opens a socket to the next untried address.
    ///
    /// Returns 0 or an errno.
    private func connectToNextReturningErrno() -> CInt {
        var code = EHOSTUNREACH
        while self.triedAddressCount < self.addresses.count {
            code = self.connectReturningErrno(to: self.addresses[self.addressIndex])
            if code == 0 { return 0 }
            self.advanceToNextAddress()
        }
        self.resolver?.refresh()
        return code
    }

    private func connectReturningErrno(to address: SocketAddressBytes) -> CInt {
        let kind = CInt((self.usesTCP ? SOCK_STREAM : SOCK_DGRAM).rawValue)
        let socket = Glibc.socket(address.family, kind | CInt(SOCK_CLOEXEC.rawValue) | CInt(SOCK_NONBLOCK.rawValue), 0)
        guard socket >= 0 else { return errno }
        if self.usesTCP, self.addresses.count > 1 {
            // Limit SYN retries, so that connecting times out after 3 seconds instead of two minutes.
            var repetitions: CInt = 1
            setsockopt(socket, CInt(IPPROTO_TCP), TCP_SYNCNT, &repetitions, socklen_t(MemoryLayout<CInt>.size))
        }
        // Connect UDP sockets too, so that the kernel reports an unreachable port.
        guard address.connect(socket) == 0 || errno == EINPROGRESS else {
            let code = errno
            Glibc.close(socket)
            return code
        }
        self.socket = socket
        self.isConnecting = self.usesTCP
        self.unconfirmedDatagrams.restartForNewAddress()
        return 0
    }

    private func advanceToNextAddress() {
        self.close()
        self.triedAddressCount += 1
        self.addressIndex = (self.addressIndex + 1) % max(1, self.addresses.count)
    }

    /// Resolves the server's name again for the next connection, since its address may have changed.
    func reopen() -> Bool {
        self.resolver?.refresh()
        return false
    }

    func close() {
        if self.socket >= 0 { Glibc.close(self.socket) }
        self.socket = -1
        self.unsentRemainder = nil
    }

    // MARK: Writing

    /// Sends the first log line in `bytes` as one syslog message.
    func write(_ bytes: UnsafeRawBufferPointer) -> LogWriteResult {
        let end = bytes.firstIndex(of: UInt8(ascii: "\n")) ?? bytes.endIndex
        let length = min(bytes.count, end + 1)
        guard end > 0 else { return .wrote(length) }
        while true {
            let line = bytes[..<end]
            let result =
                self.usesTCP ? self.sendOverTCP(line, length: length) : self.sendDatagram(line, length: length)
            guard case .failed(let code) = result else { return result }
            self.advanceToNextAddress()
            guard self.connectToNextReturningErrno() == 0 else { return .failed(code) }
        }
    }

    private func sendDatagram(_ line: Slice<UnsafeRawBufferPointer>, length: Int) -> LogWriteResult {
        while let message = self.unconfirmedDatagrams.nextToResend() {
            let code = self.sendReturningErrno(message)
            if code == EAGAIN || code == ENOBUFS { return .busy }
            guard code == 0 || code == EMSGSIZE else { return .failed(code) }
            self.unconfirmedDatagrams.markSent()
        }
        let message = self.formatter.message(for: line)
        switch self.sendReturningErrno(message) {
        case 0:
            // A Unix socket reports failures at once, so only UDP datagrams can need resending.
            if case .udp = self.server.address { self.unconfirmedDatagrams.record(message) }
            return .wrote(length)
        case EAGAIN, ENOBUFS: return .busy
        case EMSGSIZE: return .rejected
        case let code: return .failed(code)
        }
    }

    private func sendReturningErrno(_ message: [UInt8]) -> CInt {
        while true {
            guard Glibc.send(self.socket, message, message.count, CInt(MSG_NOSIGNAL)) < 0 else { return 0 }
            if errno != EINTR { return errno }
        }
    }

    private func sendOverTCP(_ line: Slice<UnsafeRawBufferPointer>, length: Int) -> LogWriteResult {
        if self.isConnecting {
            var wanted = pollfd(fd: self.socket, events: Int16(POLLOUT), revents: 0)
            guard poll(&wanted, 1, 0) == 1 else { return .full(self.socket) }
            var (code, size): (CInt, socklen_t) = (0, socklen_t(MemoryLayout<CInt>.size))
            guard getsockopt(self.socket, SOL_SOCKET, SO_ERROR, &code, &size) == 0, code == 0 else {
                return .failed(code == 0 ? errno : code)
            }
            (self.isConnecting, self.triedAddressCount) = (false, 0)
        }
        // Checks whether the server has closed the connection; otherwise the next message would be lost.
        var byte: UInt8 = 0
        if recv(self.socket, &byte, 1, CInt(MSG_DONTWAIT)) == 0 { return .failed(ECONNRESET) }
        let (message, lineLength) = self.unsentRemainder ?? (self.formatter.message(for: line)[...], length)
        let count = message.withUnsafeBytes { Glibc.send(self.socket, $0.baseAddress, $0.count, CInt(MSG_NOSIGNAL)) }
        guard count >= 0 else {
            switch errno {
            case EINTR, EAGAIN:
                self.unsentRemainder = (message, lineLength)
                return .full(self.socket)
            case let code: return .failed(code)
            }
        }
        guard count == message.count else {
            self.unsentRemainder = (message.dropFirst(count), lineLength)
            return .full(self.socket)
        }
        self.unsentRemainder = nil
        return .wrote(lineLength)
    }

    /// A line counts as written only when its whole message was sent, so after a failure it is sent again.
    func partialLineRecovery() -> PartialLineRecovery { .rewrite }
}
