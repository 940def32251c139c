import Testing

@testable import Proxy

@Suite("Silent HTTP/2 backends")
struct HTTP2PingMonitorTests {
    private static let time = HTTP2PingMonitor.time

    @Test("a silent backend with pending requests is pinged, then marked unresponsive")
    func silent() {
        var watch = HTTP2PingMonitor()
        let actions = (1...5).map { watch.look(isAwaited: true, now: UInt64($0) * Self.time) }
        #expect(actions == [.none, .ask, .giveUp, .none, .none])
        watch.heard(isAnswer: true)
        #expect(watch.look(isAwaited: true, now: 6 * Self.time) == .none)
    }

    @Test("a backend with nothing pending is not pinged")
    func idle() {
        var watch = HTTP2PingMonitor()
        for look in 1...10 { #expect(watch.look(isAwaited: false, now: UInt64(look) * Self.time) == .none) }
    }

    @Test("a live but quiet backend is pinged twice, then once every five minutes")
    func spacing() {
        var watch = HTTP2PingMonitor()
        var questions: [UInt64] = []
        for look in 1...150 {
            let now = UInt64(look) * Self.time
            guard watch.look(isAwaited: true, now: now) == .ask else { continue }
            questions.append(now)
            watch.heard(isAnswer: true)
        }
        #expect(questions.count >= 4)
        for (earlier, later) in zip(questions.dropFirst(), questions.dropFirst(2)) {
            #expect(later - earlier >= 300_000_000_000)
        }
        watch.heard(isAnswer: false)
        let next = (151...152).map { watch.look(isAwaited: true, now: UInt64($0) * Self.time) }
        #expect(next == [.none, .ask])
    }
}
