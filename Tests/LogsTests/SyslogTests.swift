import Base
import Glibc
import Logging
import Testing

@testable import Logs

@Suite("Messages for a syslog server") struct SyslogTests {
    /// A mock syslog server.
    private final class Server: Sendable {
        let socket: CInt
        let port: Int

        /// Binds an IP socket to an ephemeral port or to the given one.
        init(_ kind: __socket_type, port: Int = 0) {
            self.socket = Glibc.socket(AF_INET, CInt(kind.rawValue), 0)
            var one: CInt = 1
            setsockopt(self.socket, SOL_SOCKET, SO_REUSEADDR, &one, socklen_t(MemoryLayout<CInt>.size))
            var address = sockaddr_in()
            address.sin_family = sa_family_t(AF_INET)
            address.sin_port = in_port_t(port).bigEndian
            address.sin_addr.s_addr = UInt32(0x7F00_0001).bigEndian
            var length = socklen_t(MemoryLayout<sockaddr_in>.size)
            let socket = self.socket
            withUnsafeMutablePointer(to: &address) { pointer in
                pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                    #expect(bind(socket, $0, length) == 0)
                    getsockname(socket, $0, &length)
                }
            }
            self.port = Int(in_port_t(bigEndian: address.sin_port))
            if kind == SOCK_STREAM { listen(self.socket, 8) }
        }

        /// Binds a Unix socket.
        init(path: String) {
            self.socket = Glibc.socket(AF_UNIX, CInt(SOCK_DGRAM.rawValue), 0)
            self.port = 0
            let socket = self.socket
            #expect(SocketAddressBytes(unixPath: path)?.withSockAddr { bind(socket, $0, $1) } == 0)
        }

        deinit { close(self.socket) }

        /// The next message.
        func next() -> String { Self.next(of: self.socket) }

        static func next(of socket: CInt) -> String {
            var wanted = pollfd(fd: socket, events: Int16(POLLIN), revents: 0)
            guard poll(&wanted, 1, 20_000) == 1 else { return "(nothing came)" }
            var bytes = [UInt8](repeating: 0, count: 65_536)
            let count = recv(socket, &bytes, bytes.count, 0)
            return String(decoding: bytes[..<max(0, count)], as: UTF8.self)
        }
    }

    private func output(_ address: SyslogServer.Address) -> LogOutput {
        .plain(.syslog(SyslogServer(address, facility: 16, tag: "edge")))
    }

    @Test func each_line_is_a_datagram() throws {
        let server = Server(SOCK_DGRAM)
        let output = self.output(.udp("127.0.0.1", port: server.port))
        output.write("first\n<0>second\n")
        let form = #/<134>1 \d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ \S+ edge \d+ - - (.*)/#
        #expect(try form.wholeMatch(in: server.next())?.output.1 == "first")
        // Client data cannot set the severity.
        #expect(try form.wholeMatch(in: server.next())?.output.1 == "<0>second")
    }

    @Test func a_local_socket_gets_rfc_3164() throws {
        let directory = try PrivateDirectory()
        let server = Server(path: directory.file("other"))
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
            let maxLine = LogOutput.Destination.syslog(server).maxLineLength(wanted)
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

    @Test func tcp_messages_are_length_prefixed_and_survive_a_restart() async throws {
        var server: Server? = Server(SOCK_STREAM)
        let port = try #require(server?.port)
        let output = self.output(.tcp("127.0.0.1", port: port))
        output.write("one\n")
        let first = accept(try #require(server?.socket), nil, nil)
        let message = Server.next(of: first)
        let length = try #require(message.split(separator: " ").first.flatMap { Int($0) })
        #expect(message.utf8.count == length + "\(length) ".utf8.count && message.hasSuffix(" - - one"))
        server = nil
        close(first)
        output.write("two\n")
        await until { output.errorMessage != nil }
        let next = Server(SOCK_STREAM, port: port)
        let second = accept(next.socket, nil, nil)
        #expect(Server.next(of: second).hasSuffix(" - - two"))
        close(second)
    }

    @Test(arguments: [SOCK_STREAM, SOCK_DGRAM], [[0, 1], [1, 0], [0, 0, 1]])
    func the_addresses_of_a_server_are_tried_in_turn(kind: __socket_type, listening: [Int]) throws {
        let server = Server(kind)
        // All of 127.0.0.0/8 is this host; at the others nobody listens.
        let addresses = try listening.enumerated().map { index, isHere in
            let host = isHere == 1 ? "127.0.0.1" : "127.0.0.\(index + 2)"
            return try #require(try HostLookup.addresses(of: host, port: server.port).first)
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
                    #expect(poll(&wanted, 1, 20_000) == 1)
                } else {
                    try #require(result == .wrote(2))
                }
            }
        }
        let source = kind == SOCK_STREAM ? accept(server.socket, nil, nil) : server.socket
        var came = ""
        while !came.hasSuffix("- 3") { came += Server.next(of: source) }
        #expect(came.matches(of: /- - (\d)/).map(\.output.1) == ["1", "2", "3"])
        sink.close()
    }

    @Test func messages_of_the_node_go_there_too_with_their_severity() throws {
        let directory = try PrivateDirectory()
        let server = Server(SOCK_DGRAM)
        let log = NodeLog(.file, standardError: .file(directory.file("file")), journal: "")
        log.setSyslogServer(SyslogServer(.udp("127.0.0.1", port: server.port), facility: 3, tag: "apus"))
        let logger = Logger(label: "apus") { log.handler(label: $0) }
        logger.warning("backend is down", metadata: ["pool": "web"])
        let message = server.next()
        #expect(message.hasPrefix("<28>1 ") && message.hasSuffix(" - - backend is down pool=web"))
        log.setSyslogServer(
            SyslogServer(.udp("127.0.0.1", port: server.port), facility: 3, tag: "apus"),
            maxMessage: 1_024
        )
        logger.warning("backend is down", metadata: ["reason": "\(String(repeating: "x", count: 2_000))", "zone": "a"])
        let long = server.next()
        #expect(long.utf8.count == 1_024 && long.hasSuffix("xx… zone=a") && long.contains(" backend is down reason=xx"))
    }
}
