import NIOCore
import Testing

@testable import Demo

@Suite("The demo's backends")
struct DemoBackendSimulatorTests {
    private static let start = NIODeadline.uptimeNanoseconds(1_000_000_000)

    private func time(_ milliseconds: Int64) -> NIODeadline { Self.start + .milliseconds(milliseconds) }

    @Test("eight requests run concurrently, and the ninth is queued")
    func workers() {
        let behaviour = DemoBackendSimulator(.steady, startTime: Self.start)
        for _ in 0..<8 {
            #expect(
                behaviour.beginRequest(now: time(0), relativeCost: 0.5)
                    == .respond(status: 200, after: .milliseconds(40))
            )
        }
        #expect(
            behaviour.beginRequest(now: time(10), relativeCost: 0.5) == .respond(status: 200, after: .milliseconds(70))
        )
        #expect(
            behaviour.inFlightRequestCount == 9 && behaviour.requestCount == 9 && behaviour.droppedRequestCount == 0
        )
        behaviour.endRequest()
        #expect(behaviour.inFlightRequestCount == 8)
    }

    @Test("service time ranges from 0.5 to 1.5 times the mean")
    func luck() {
        let behaviour = DemoBackendSimulator(.slow, startTime: Self.start)
        #expect(
            behaviour.beginRequest(now: time(0), relativeCost: 0) == .respond(status: 200, after: .milliseconds(40))
        )
        #expect(
            behaviour.beginRequest(now: time(0), relativeCost: 1) == .respond(status: 200, after: .milliseconds(120))
        )
    }

    @Test("the weak backend slows down with concurrency")
    func weak() {
        let behaviour = DemoBackendSimulator(.weak, startTime: Self.start)
        #expect(
            behaviour.beginRequest(now: time(0), relativeCost: 0.5) == .respond(status: 200, after: .milliseconds(10))
        )
        _ = behaviour.beginRequest(now: time(0), relativeCost: 0.5)
        _ = behaviour.beginRequest(now: time(0), relativeCost: 0.5)
        #expect(
            behaviour.beginRequest(now: time(0), relativeCost: 0.5) == .respond(status: 200, after: .milliseconds(190))
        )
    }

    @Test("the flaky backend fails for two of every five seconds unless failures are disabled")
    func flaky() {
        let behaviour = DemoBackendSimulator(.flaky, startTime: Self.start)
        #expect(behaviour.healthCheckResponse(now: time(500)) == .respond(status: 200, after: .zero))
        for second in [1_000, 2_999, 6_500] as [Int64] {
            #expect(behaviour.beginRequest(now: time(second), relativeCost: 0.5) == .hangUp)
            #expect(behaviour.healthCheckResponse(now: time(second)) == .respond(status: 503, after: .zero))
        }
        #expect(behaviour.droppedRequestCount == 3)
        #expect(behaviour.healthCheckResponse(now: time(3_000)) == .respond(status: 200, after: .zero))
        behaviour.mode = .reliable
        #expect(behaviour.healthCheckResponse(now: time(6_500)) == .respond(status: 200, after: .zero))
    }

    @Test("a limited backend queues and counts requests over its limit", arguments: DemoBackendKind.allCases)
    func limited(kind: DemoBackendKind) {
        let backend = DemoBackendSimulator(kind, startTime: Self.start)
        backend.mode = .limited
        #expect(
            backend.beginRequest(now: time(1_000), relativeCost: 0) == .respond(status: 200, after: .milliseconds(100))
        )
        backend.endRequest()
        _ = backend.beginRequest(now: time(1_100), relativeCost: 0)
        #expect(backend.requestsOverConnectionLimit == 0)
        #expect(
            backend.beginRequest(now: time(1_130), relativeCost: 1) == .respond(status: 200, after: .milliseconds(170))
        )
        #expect(backend.requestsOverConnectionLimit == 1)
    }

    @Test("the other backends never fail", arguments: [DemoBackendKind.steady, .slow, .weak])
    func reliable(kind: DemoBackendKind) {
        let behaviour = DemoBackendSimulator(kind, startTime: Self.start)
        for second in 0..<10 as Range<Int64> {
            #expect(behaviour.healthCheckResponse(now: time(second * 1_000)) == .respond(status: 200, after: .zero))
        }
    }

    @Test("a sick backend fails every third request, but no health check")
    func sick() {
        let simulator = DemoBackendSimulator(.flaky, startTime: .uptimeNanoseconds(0))
        simulator.mode = .sick
        let now = NIODeadline.uptimeNanoseconds(1_500_000_000)
        let responses = (1...9).map { _ in simulator.beginRequest(now: now, relativeCost: 0) }
        #expect(responses.count { $0 == .respond(status: 503, after: .zero) } == 3)
        #expect(simulator.healthCheckResponse(now: now) == .respond(status: 200, after: .zero))
    }
}
