import TestTraits
import Testing

@testable import Proxy

@Suite("Silent HTTP/2 backends", .sockets)
struct HTTP2PingMonitorTests {
    private static let time = HTTP2PingMonitor.checkInterval

    @Test("a silent backend with pending requests is pinged, then marked unresponsive")
    func silent() {
        var monitor = HTTP2PingMonitor()
        let actions = (1...5).map { monitor.checkLiveness(expectsData: true, now: UInt64($0) * Self.time) }
        #expect(actions == [.none, .ping, .markUnresponsive, .none, .none])
        monitor.dataReceived(isPingAck: true)
        #expect(monitor.checkLiveness(expectsData: true, now: 6 * Self.time) == .none)
    }

    @Test("a backend with nothing pending is not pinged")
    func idle() {
        var monitor = HTTP2PingMonitor()
        for check in 1...10 {
            #expect(monitor.checkLiveness(expectsData: false, now: UInt64(check) * Self.time) == .none)
        }
    }

    @Test("a live but quiet backend is pinged twice, then once every five minutes")
    func spacing() {
        var monitor = HTTP2PingMonitor()
        var pings: [UInt64] = []
        for check in 1...150 {
            let now = UInt64(check) * Self.time
            guard monitor.checkLiveness(expectsData: true, now: now) == .ping else { continue }
            pings.append(now)
            monitor.dataReceived(isPingAck: true)
        }
        #expect(pings.count >= 4)
        for (earlier, later) in zip(pings.dropFirst(), pings.dropFirst(2)) {
            #expect(later - earlier >= 300_000_000_000)
        }
        monitor.dataReceived(isPingAck: false)
        let next = (151...152).map { monitor.checkLiveness(expectsData: true, now: UInt64($0) * Self.time) }
        #expect(next == [.none, .ping])
    }
}
