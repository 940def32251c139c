import Backends
import TestSupport
import TestTraits
import Testing

@testable import EventLoops
@testable import Proxy

/// Uploads that reach an HTTP/2 backend in several parts.
@Suite(.sockets, DedicatedThreadsTrait.cpuBound) struct RequestReplayTests {
    private static let refusedStream = 7

    private func upload(_ size: Int, isChunked: Bool = false, method: String = "POST", _ sites: TwoSites) throws -> (
        client: FakeConnection, backend: SimulatedHTTP2Peer, body: [UInt8]
    ) {
        let framing = isChunked ? "Transfer-Encoding: chunked" : "Content-Length: \(size)"
        let client = try sites.request(method: method, rest: framing + "\r\n\r\n")
        let backend = try sites.http2Backend()
        let parts = ["a", "b", "c", "d"].map { String(repeating: $0, count: size / 4) }
        for part in parts { client.send(isChunked ? "\(String(size / 4, radix: 16))\r\n\(part)\r\n" : part) }
        if isChunked { client.send("0\r\n\r\n") }
        sites.harness.settle()
        return (client, backend, Array(parts.joined().utf8))
    }

    @Test(arguments: [100, 3_000, 65_536, 80_000], [true, false])
    func a_refused_upload_is_repeated_whole(size: Int, isChunked: Bool) throws {
        try TwoSites.run(pools: ", protocol: h2") { sites, harness in
            let (client, first, body) = try self.upload(size, isChunked: isChunked, sites)
            first.goAway(lastStream: 0)
            harness.settle()
            guard size <= 65_536 else { return #expect(client.text.hasPrefix("HTTP/1.1 502 ")) }
            let second = try sites.http2Backend()
            #expect(second.streams[1]?.body == body && second.streams[1]?.isRemoteClosed == true)
            second.begin([":status": "200"], on: 1, isLast: false)
            harness.settle()
            #expect(client.text.hasPrefix("HTTP/1.1 200 ") && harness.worker.replayBufferUsage.bufferedBytes == 0)
        }
    }

    @Test(arguments: ["POST", "PUT"], ["reset", "close", "interim"])
    func an_upload_that_may_have_been_processed_is_not_repeated(method: String, failure: String) throws {
        try TwoSites.run(pools: ", protocol: h2") { sites, harness in
            let (client, backend, _) = try self.upload(8_000, method: method, sites)
            switch failure {
            case "reset": backend.reset(1)
            case "close":
                backend.goAway(lastStream: 1)
                backend.wire.finish()
            default:
                backend.begin([":status": "103"], on: 1, isLast: false)
                backend.reset(1, code: Self.refusedStream)
            }
            harness.settle()
            #expect(client.text.contains("HTTP/1.1 502 ") && harness.inFlight == [0])
        }
    }

    @Test(arguments: [(50, 50), (50, 84), (84, 50)])
    func the_copy_gives_way_and_the_request_goes_on(before: Int, after: Int) throws {
        try TwoSites.run(pools: ", protocol: h2") { sites, harness in
            let memory = SimulatedMemory(harness, mebibytes: 1, percent: before)
            let (client, backend, _) = try self.upload(40_000, sites)
            memory.use(percent: after)
            #expect(harness.worker.replayBufferUsage.bufferedBytes == (max(before, after) < 80 ? 65_536 : 0))
            backend.begin([":status": "204"], on: 1, isLast: true)
            harness.settle()
            #expect(client.text.hasPrefix("HTTP/1.1 204 "))
        }
    }

    @Test func the_copy_stays_between_two_attempts() throws {
        try TwoSites.run(pools: ", protocol: h2") { sites, harness in
            let memory = SimulatedMemory(harness, mebibytes: 1, percent: 50)
            let (_, first, body) = try self.upload(40_000, sites)
            first.goAway(lastStream: 0)
            harness.settle()
            memory.use(percent: 84)
            #expect(try sites.http2Backend().streams[1]?.body == body)
        }
    }
}
