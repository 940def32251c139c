import Gossip
import Logging
import TestTraits
import Testing

@testable import Cluster

@Suite("Deduplicating log", .gossip)
struct DeduplicatingLogTests {
    @Test("an ongoing error is logged at its start, hourly, and at its end with a count")
    func ongoingError() {
        let recorder = ClusterLogRecorder()
        var log = DeduplicatingLog(recorder.logger)
        for second in 0..<3_700 {
            log.write(.lookup, .warning, "cannot look up", ["seed": "a"], now: .seconds(second))
            log.flush(now: .seconds(second))
        }
        #expect(recorder.lines == ["warning: cannot look up seed=a", "warning: cannot look up seed=a suppressed=3599"])
        log.flush(now: .seconds(3_758))
        #expect(recorder.lines.count == 2)
        log.flush(now: .seconds(3_759))
        #expect(recorder.lines.last == "notice: resolved: cannot look up seed=a suppressed=99")
        log.write(.lookup, .warning, "cannot look up", ["seed": "b"], now: .seconds(3_760))
        #expect(recorder.lines.last == "warning: cannot look up seed=b")
    }

    @Test("a single occurrence logs no resolution")
    func happensOnce() {
        let recorder = ClusterLogRecorder()
        var log = DeduplicatingLog(recorder.logger)
        log.write(.socket, .error, "broke", [:], now: .zero)
        log.flush(now: .seconds(100))
        #expect(recorder.lines == ["error: broke "])
    }

    @Test("sources are logged separately up to a limit")
    func sources() {
        let recorder = ClusterLogRecorder()
        var log = DeduplicatingLog(recorder.logger)
        for _ in 0..<3 {
            for source in 0..<UInt8(200) {
                log.write(.dropped(.badMagic, .udp, source: [source]), .warning, "dropped", [:], now: .seconds(1))
            }
        }
        #expect(recorder.lines.count == DeduplicatingLog.maxSourceAddresses + 1)
    }
}
