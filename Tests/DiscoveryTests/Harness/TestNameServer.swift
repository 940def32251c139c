import ApusConfiguration
import Base
import Glibc
import Synchronization

@testable import Discovery

/// A scripted local DNS server for UDP and TCP.
final class TestNameServer: Sendable {
    var endpoint: Endpoint { .ip("127.0.0.1", port: work.port) }
    /// The queries received so far, in order.
    var receivedQueries: [ReceivedDNSQuery] { work.receivedQueries.withLock { $0 } }

    private let work: Work

    /// Creates a server.
    ///
    /// The script also receives the number of earlier identical queries.
    init(_ script: @escaping @Sendable (_ question: ReceivedDNSQuery, _ before: Int) -> ScriptedDNSResponse) throws {
        work = try Work(script)
        guard DetachedThread.start({ [work] in work.run() }) == 0 else { throw TestFailure("no thread") }
    }

    deinit {
        close(work.stop.held)
    }

    /// The work of the server's thread, which goes on until the other end of its pipe is closed.
    private final class Work: Sendable {
        let port: Int
        let stop: (watched: CInt, held: CInt)
        let receivedQueries = Mutex<[ReceivedDNSQuery]>([])
        private let counts = Mutex<[ReceivedDNSQuery: Int]>([:])
        private let datagrams: CInt
        private let listener: CInt
        private let script: @Sendable (ReceivedDNSQuery, Int) -> ScriptedDNSResponse

        init(_ script: @escaping @Sendable (ReceivedDNSQuery, Int) -> ScriptedDNSResponse) throws {
            self.script = script
            (datagrams, listener, port) = try TestSockets.pair()
            var ends: [CInt] = [-1, -1]
            guard pipe(&ends) == 0 else { throw TestFailure("pipe: \(errno)") }
            stop = (ends[0], ends[1])
        }

        func run() {
            var streams: [CInt: [UInt8]] = [:]
            while true {
                var waits = ([stop.watched, datagrams, listener] + streams.keys.sorted()).map {
                    pollfd(fd: $0, events: Int16(POLLIN), revents: 0)
                }
                _ = poll(&waits, nfds_t(waits.count), -1)
                if waits[0].revents != 0 { break }
                if waits[1].revents != 0 { answerDatagram() }
                if waits[2].revents != 0 { streams[accept(listener, nil, nil)] = [] }
                for wait in waits.dropFirst(3) where wait.revents != 0 {
                    streams[wait.fd] = answerStream(wait.fd, streams[wait.fd] ?? [])
                    if streams[wait.fd] == nil { close(wait.fd) }
                }
            }
            for descriptor in [stop.watched, datagrams, listener] + streams.keys { close(descriptor) }
        }

        private func answerDatagram() {
            var query = [UInt8](repeating: 0, count: 65_536)
            var name = sockaddr_in()
            var length = socklen_t(MemoryLayout<sockaddr_in>.size)
            withUnsafeMutablePointer(to: &name) { pointer in
                pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { name in
                    let count = recvfrom(datagrams, &query, query.count, 0, name, &length)
                    guard count > 0, let answer = answer(Array(query[..<count]), isOverTCP: false) else { return }
                    _ = sendto(datagrams, answer, answer.count, 0, name, length)
                }
            }
        }

        /// Answers the questions on a connection; returns the bytes that are left, or nil when the client has closed.
        private func answerStream(_ stream: CInt, _ before: [UInt8]) -> [UInt8]? {
            var chunk = [UInt8](repeating: 0, count: 65_536)
            let count = read(stream, &chunk, chunk.count)
            guard count > 0 else { return nil }
            var bytes = before + chunk[..<count]
            while bytes.count > 2, bytes.count >= 2 + Int(bytes[0]) << 8 + Int(bytes[1]) {
                let length = Int(bytes[0]) << 8 + Int(bytes[1])
                if let answer = answer(Array(bytes[2..<(2 + length)]), isOverTCP: true) {
                    let message = DNSMessage.bytes(UInt16(answer.count)) + answer
                    _ = write(stream, message, message.count)
                }
                bytes.removeFirst(2 + length)
            }
            return bytes
        }

        private func answer(_ query: [UInt8], isOverTCP: Bool) -> [UInt8]? {
            guard let (question, end) = DNSMessage.question(of: query, isOverTCP: isOverTCP) else { return nil }
            receivedQueries.withLock { $0.append(question) }
            let before = counts.withLock { counts in
                defer { counts[question, default: 0] += 1 }
                return counts[question] ?? 0
            }
            return DNSMessage.answer(script(question, before), to: query, end: end)
        }
    }
}

/// A step of a test that failed.
struct TestFailure: Error {
    var text: String

    init(_ text: String) {
        self.text = text
    }
}
