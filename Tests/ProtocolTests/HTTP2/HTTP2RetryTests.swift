import TestSupport
import TestTraits
import Testing

@testable import Harness

@Suite("Retries over HTTP/2", .sockets)
struct HTTP2RetryTests {
    /// The number of an attempt, from 1, whichever backend gets it.
    private static func next(_ attempts: Monitor<Int>) -> Int {
        attempts.update { count in
            count += 1
            return count
        }
    }

    @Test("a response with a retryable status is discarded and another backend is tried")
    func unwantedResponse() async throws {
        let attempts = Monitor(0)
        let script: Backend.FrameScript = { frames, _ in
            while let stream = try frames.nextRequest() {
                let attempt = Self.next(attempts)
                try frames.begin([":status": attempt == 1 ? "503" : "200"], stream: stream, isLast: false)
                try frames.sendData("\(attempt)", on: stream, isLast: true)
            }
        }
        let backends = [try Backend.http2(script), try Backend.http2(script)]
        let pool = "protocol: h2\npassive_health: off\nretries: {on: [503]}"
        try await serve(backends[0], backends[1], pool: pool) { node in
            let client = try node.client()
            #expect(try client.get().text == "2")
            #expect(try client.get().text == "3")
        }
    }

    @Test("when a hedged request wins, the original stream is reset")
    func hedge() async throws {
        let attempts = Monitor(0)
        let resets = Monitor<[Int]>([])
        let script: Backend.FrameScript = { frames, _ in
            while let stream = try frames.nextRequest() {
                let attempt = Self.next(attempts)
                if attempt == 1 {
                    try frames.read { $0.partial(on: stream).reset != nil }
                    resets.update { $0.append(frames.partial(on: stream).reset ?? -1) }
                } else {
                    try frames.begin([":status": "200"], stream: stream, isLast: false)
                    try frames.sendData("\(attempt)", on: stream, isLast: true)
                }
            }
        }
        let backends = [try Backend.http2(script), try Backend.http2(script)]
        let pool = "protocol: h2\npassive_health: off\nretries: {per_try_timeout: 50ms, hedge: true}"
        try await serve(backends[0], backends[1], pool: pool) { node in
            #expect(try node.get().text == "2")
            try resets.wait("the reset") { $0 == [8] }
        }
    }

    @Test("a stream reset counts as a backend failure even on a reused connection")
    func reset() async throws {
        let attempts = Monitor(0)
        let backend = try Backend.http2 { frames, _ in
            while let stream = try frames.nextRequest() {
                if frames.partial(on: stream)[":path"] == "/reset" {
                    _ = Self.next(attempts)
                    // INTERNAL_ERROR
                    try frames.reset(stream, 2)
                } else {
                    try frames.begin([":status": "204"], stream: stream)
                }
            }
        }
        try await serve(backend, pool: "protocol: h2\npassive_health: off") { node async throws in
            #expect(try node.get().status == 204)
            #expect(try node.get("/reset").status == 502)
            #expect(attempts.now == 1)
        }
    }
}
