import Base
import Glibc
import Logging
import TestSupport
import TestTraits
import Testing

@testable import Logs

@Suite("Messages for a syslog server", .sockets) struct SyslogTests {
    /// A mock syslog server.
    private final class Server: Sendable {
        let socket: CInt
        let port: Int

        /// Binds an IP socket to an ephemeral port or to the given one.
        init(_ kind: __socket_type, port: Int = 0) throws {
            let address = try BlockingHostResolver.addresses(of: "127.0.0.1", port: port)[0]
            let socket = Glibc.socket(AF_INET, CInt(kind.rawValue | SOCK_CLOEXEC.rawValue), 0)
            // Only a reserved port is shared: with this option, two UDP sockets can get the same ephemeral port.
            var isReusable: CInt = port == 0 ? 0 : 1
            setsockopt(socket, SOL_SOCKET, SO_REUSEADDR, &isReusable, socklen_t(MemoryLayout<CInt>.size))
            let status = address.withSockAddr { bind(socket, $0, $1) }
            try #require(status == 0)
            if kind == SOCK_STREAM { try #require(listen(socket, 8) == 0) }
            self.socket = socket
            self.port = Int(SocketAddressBytes(boundTo: socket)?.ipComponents?.port ?? 0)
        }

        /// Binds a Unix socket.
        init(path: String) throws {
            let socket = Glibc.socket(AF_UNIX, CInt(SOCK_DGRAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
            let status = SocketAddressBytes(unixPath: path)?.withSockAddr { bind(socket, $0, $1) }
            try #require(status == 0)
            self.socket = socket
            self.port = 0
        }

        deinit { close(self.socket) }

        /// Accepts the next connection, which the caller must close.
        func accept() throws -> CInt {
            try Self.waitUntilReadable(self.socket)
            let connection = Glibc.accept(self.socket, nil, nil)
            try #require(connection >= 0)
            return connection
        }

        private static func waitUntilReadable(_ socket: CInt) throws {
            var wanted = pollfd(fd: socket, events: Int16(POLLIN), revents: 0)
            var count = poll(&wanted, 1, 60_000)
            while count < 0, errno == EINTR { count = poll(&wanted, 1, 60_000) }
            try #require(count == 1, "the syslog server received nothing")
        }

        /// The next message.
        func next() throws -> String { try Self.next(of: self.socket) }

        static func next(of socket: CInt) throws -> String {
            try Self.waitUntilReadable(socket)
            var bytes = [UInt8](repeating: 0, count: 65_536)
            let count = recv(socket, &bytes, bytes.count, 0)
            try #require(count > 0)
            return String(decoding: bytes[..<count], as: UTF8.self)
        }
    }

    private func output(_ address: SyslogServer.Address) -> LogOutput {
        .plain(.syslog(SyslogServer(address, facility: 16, tag: "edge")))
    }

    @Test func each_line_is_a_datagram() throws {
        let server = try Server(SOCK_DGRAM)
        let output = self.output(.udp("127.0.0.1", port: server.port))
        output.write("first\n<0>second\n")
        let form = #/<134>1 \d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ \S+ edge \d+ - - (.*)/#
        #expect(try form.wholeMatch(in: server.next())?.output.1 == "first")
        // Client data cannot set the severity.
        #expect(try form.wholeMatch(in: server.next())?.output.1 == "<0>second")
    }

    @Test func a_local_socket_gets_rfc_3164() throws {
        let directory = try PrivateDirectory()
        let server = try Server(path: directory.file("other"))
        self.output(.unix(directory.file("other"))).write("line\n")
        let form = #/<134>[A-Z][a-z]{2} [ \d]\d \d\d:\d\d:\d\d edge\[\d+\]: line/#
        #expect(try form.wholeMatch(in: server.next()) != nil)
    }

    @Test(arguments: [nil, 1_024, 100_000])
    func the_longest_line_makes_the_longest_message(wanted: Int?) throws {
        let directory = try PrivateDirectory()
        // What rsyslog takes without changes to its configuration, and what a datagram holds.
        let size = wanted ?? 8_096
        for address in [SyslogServer.Address.unix(directory.file("other")), .udp("a", port: 1), .tcp("a", port: 1)] {
            let server = SyslogServer(address, facility: 16, tag: "edge")
            let maxLine = LogOutput.Destination.syslog(server).maxLineLength(maxMessageBytes: wanted)
            var form = SyslogFormatter(server, hasSeverities: false)
            var message = form.message(for: [UInt8](repeating: UInt8(ascii: "x"), count: maxLine - 1))[...]
            if case .tcp = address {
                let length = message.prefix { $0 != UInt8(ascii: " ") }
                message = message.dropFirst(length.count + 1)
                #expect(message.count == size && Int(String(decoding: length, as: UTF8.self)) == size)
            } else {
                #expect(message.count == min(size, 65_507))
            }
        }
    }

    @Test(arguments: [false, true])
    func tcp_messages_are_length_prefixed_and_survive_a_restart(reopensDuringOutage: Bool) async throws {
        let reservation = try RefusingPort()
        defer { withExtendedLifetime(reservation) {} }
        let port = reservation.number
        var server: Server? = try Server(SOCK_STREAM, port: port)
        let output = self.output(.tcp("127.0.0.1", port: port))
        output.write("one\n")
        let accepted = try server?.accept()
        let first = try #require(accepted)
        let message = try Server.next(of: first)
        let length = try #require(message.split(separator: " ").first.flatMap { Int($0) })
        #expect(message.utf8.count == length + "\(length) ".utf8.count && message.hasSuffix(" - - one"))
        server = nil
        close(first)
        ProcessSpawner.waitForPendingSpawn()
        output.write("two\n")
        await until { output.errorMessage != nil }
        if reopensDuringOutage { output.reopen() }
        let next = try Server(SOCK_STREAM, port: port)
        let second = try next.accept()
        defer { close(second) }
        let resent = try Server.next(of: second)
        #expect(resent.hasSuffix(" - - two"))
    }

    @Test(arguments: [SOCK_STREAM, SOCK_DGRAM], [[0, 1], [1, 0], [0, 0, 1]])
    func the_addresses_of_a_server_are_tried_in_turn(kind: __socket_type, listening: [Int]) throws {
        let server = try Server(kind)
        // All of 127.0.0.0/8 is this host; at the others nobody listens.
        let addresses = try listening.enumerated().map { index, isHere in
            let host = isHere == 1 ? "127.0.0.1" : "127.0.0.\(index + 2)"
            return try #require(try BlockingHostResolver.addresses(of: host, port: server.port).first)
        }
        let address: SyslogServer.Address =
            kind == SOCK_STREAM ? .tcp("log.test", port: server.port) : .udp("log.test", port: server.port)
        let sink = SyslogSink(SyslogServer(address, facility: 16, tag: "edge"), hasSeverities: false, at: addresses)
        try sink.open()
        for number in 1...3 {
            var result = LogWriteResult.busy
            while result != .wrote(2) {
                result = Array("\(number)\n".utf8).withUnsafeBytes { sink.write($0) }
                if case .full(let socket) = result {
                    var wanted = pollfd(fd: socket, events: Int16(POLLOUT), revents: 0)
                    try #require(poll(&wanted, 1, 20_000) == 1)
                } else {
                    try #require(result == .wrote(2))
                }
            }
        }
        let source = try kind == SOCK_STREAM ? server.accept() : server.socket
        defer { if source != server.socket { close(source) } }
        var came = ""
        while !came.hasSuffix("- 3") { came += try Server.next(of: source) }
        #expect(came.matches(of: /- - (\d)/).map(\.output.1) == ["1", "2", "3"])
        sink.close()
    }

    @Test(arguments: [true, false])
    func a_flush_warns_only_about_undelivered_messages(isReachable: Bool) async throws {
        let directory = try PrivateDirectory()
        let server = try Server(SOCK_DGRAM)
        let log = NodeLog(.file, standardError: .file(directory.file("file")), journal: "")
        let address: SyslogServer.Address =
            isReachable ? .udp("127.0.0.1", port: server.port) : .unix(directory.file("missing"))
        log.setSyslogServer(SyslogServer(address, facility: 3, tag: "apus"))
        Logger(label: "apus") { log.makeLogHandler(label: $0) }.notice("stopping")
        await log.flush()
        let text = try #require(directory.text(of: "file"))
        #expect(text.contains("stopped waiting to send log messages to syslog") == !isReachable)
        if isReachable { #expect(try server.next().hasSuffix("stopping")) }
    }

    @Test(arguments: [SOCK_STREAM, SOCK_DGRAM], ["127.0.0.1", "localhost"])
    func a_pending_lookup_is_not_a_failure(kind: __socket_type, host: String) async throws {
        let server = try Server(kind)
        defer { withExtendedLifetime(server) {} }
        let address: SyslogServer.Address =
            kind == SOCK_STREAM ? .tcp(host, port: server.port) : .udp(host, port: server.port)
        let counts = LogLossCounters()
        let output = LogOutput.plain(.syslog(SyslogServer(address, facility: 16, tag: "edge")), counts: counts)
        #expect(await output.waitForOpenReturningError() == nil)
        #expect(counts.totals == .init())
    }

    @Test func a_restarted_local_server_gets_no_duplicates() throws {
        let directory = try PrivateDirectory()
        let path = directory.file("other")
        let output = self.output(.unix(path))
        for line in ["before", "after"] {
            ProcessSpawner.waitForPendingSpawn()
            unlink(path)
            let server = try Server(path: path)
            output.write("\(line)\n")
            #expect(try server.next().hasSuffix(line))
        }
    }

    @Test(arguments: [true, false])
    func an_outage_and_its_end_are_logged_once(serverReturns: Bool) async throws {
        let directory = try PrivateDirectory()
        let path = directory.file("other")
        let log = NodeLog(.file, standardError: .file(directory.file("file")), journal: "")
        func waitForMessages(_ count: Int) async {
            await until {
                log.checkOutputs()
                return log.recentMessages.retainedMessages.count >= count
            }
            log.checkOutputs()
        }
        log.setSyslogServer(SyslogServer(.unix(path), facility: 3, tag: "apus"))
        await waitForMessages(1)
        let server = serverReturns ? try Server(path: path) : nil
        defer { withExtendedLifetime(server) {} }
        if !serverReturns { log.setSyslogServer(nil) }
        await waitForMessages(2)
        await log.flush()
        let lines = try #require(directory.text(of: "file")).split(separator: "\n")
        try #require(lines.count == 2)
        #expect(lines[0].contains("cannot send log messages to syslog") && lines[0].contains(path))
        #expect(lines[1].contains(serverReturns ? "to syslog again" : "dropping log messages"))
    }

    @Test func messages_of_the_node_go_there_too_with_their_severity() throws {
        let directory = try PrivateDirectory()
        let server = try Server(SOCK_DGRAM)
        let log = NodeLog(.file, standardError: .file(directory.file("file")), journal: "")
        log.setSyslogServer(SyslogServer(.udp("127.0.0.1", port: server.port), facility: 3, tag: "apus"))
        let logger = Logger(label: "apus") { log.makeLogHandler(label: $0) }
        logger.warning("backend is down", metadata: ["pool": "web"])
        let message = try server.next()
        #expect(message.hasPrefix("<28>1 ") && message.hasSuffix(" - - backend is down pool=web"))
        log.setSyslogServer(
            SyslogServer(.udp("127.0.0.1", port: server.port), facility: 3, tag: "apus"),
            maxMessageBytes: 1_024
        )
        logger.warning("backend is down", metadata: ["reason": "\(String(repeating: "x", count: 2_000))", "zone": "a"])
        let long = try server.next()
        #expect(long.utf8.count == 1_024 && long.hasSuffix("xx… zone=a") && long.contains(" backend is down reason=xx"))
    }
}
