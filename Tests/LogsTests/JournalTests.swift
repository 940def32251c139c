import Glibc
import Logging
import TestSupport
import TestTraits
import Testing

@testable import Logs

@Suite("Journal messages", .sockets) struct JournalTests {
    /// A mock journal, which is a Unix datagram socket.
    private final class Journal {
        private let socket: CInt
        private let path: String

        init(path: String) throws {
            self.path = path
            self.socket = Glibc.socket(AF_UNIX, CInt(SOCK_DGRAM.rawValue), 0)
            var address = sockaddr_un()
            address.sun_family = sa_family_t(AF_UNIX)
            withUnsafeMutableBytes(of: &address.sun_path) { place in
                for (index, byte) in path.utf8.enumerated() { place[index] = byte }
            }
            let socket = self.socket
            let status = withUnsafePointer(to: &address) { pointer in
                pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                    bind(socket, $0, socklen_t(MemoryLayout<sockaddr_un>.size))
                }
            }
            try #require(status == 0)
        }

        deinit {
            close(self.socket)
            ProcessSpawner.waitForPendingSpawn()
            unlink(self.path)
        }

        /// The fields of the next message.
        func next() -> [Substring] {
            var wanted = pollfd(fd: self.socket, events: Int16(POLLIN), revents: 0)
            guard poll(&wanted, 1, 20_000) == 1 else { return ["(nothing came)"] }
            var bytes = [UInt8](repeating: 0, count: 65_536)
            let count = recv(self.socket, &bytes, bytes.count, 0)
            return String(decoding: bytes[..<max(0, count)], as: UTF8.self).split(separator: "\n")
        }
    }

    @Test func come_with_their_fields_also_after_a_restart_of_the_journal() async throws {
        let directory = try PrivateDirectory()
        let path = directory.file("other")
        var journal: Journal? = try Journal(path: path)
        let log = NodeLog(.journal, standardError: .file(directory.file("file")), journal: path)
        let logger = Logger(label: "apus") { log.makeLogHandler(label: $0) }
        logger.warning("backend is down", metadata: ["pool": "web"])
        let fields = ["MESSAGE=backend is down pool=web", "PRIORITY=4", "SYSLOG_IDENTIFIER=apus", "APUS_POOL=web"]
        #expect(journal?.next().map(String.init) == fields)
        journal = nil
        for number in 0..<3 { logger.info("line \(number)") }
        await until { log.errorMessage != nil }
        journal = try Journal(path: path)
        for number in 0..<3 { #expect(journal?.next().first == "MESSAGE=line \(number)") }
    }

    @Test func are_filtered_by_one_level_for_all_loggers() async throws {
        let directory = try PrivateDirectory()
        let log = NodeLog(.file, standardError: .file(directory.file("file")), journal: "")
        let logger = Logger(label: "apus") { log.makeLogHandler(label: $0) }
        var quiet = logger
        quiet.logLevel = .error
        for level in [Logger.Level.info, .debug, .critical] {
            log.level = level
            for logger in [logger, quiet] {
                logger.debug("debug \(level)")
                logger.error("error \(level)")
            }
        }
        log.printToStandardError("as it is\n")
        await log.flush()
        let text = try #require(directory.text(of: "file"))
        let lines = text.split(separator: "\n").map { $0.split(separator: "] ").last }
        #expect(lines == ["error info", "error info", "debug debug", "error debug", "error debug", #"as it is\n"#])
    }
}
