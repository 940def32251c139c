import Gossip
import Logging
import Testing

@testable import Cluster

@Suite("Deduplicating log")
struct DeduplicatingLogTests {
    @Test("an ongoing error is logged at its start, hourly, and at its end with a count")
    func lasts() {
        let keeper = ClusterLogRecorder()
        var log = DeduplicatingLog(keeper.logger)
        for second in 0..<3_700 {
            log.say(.lookup, .warning, "cannot look up", ["seed": "a"], now: .seconds(second))
            log.flush(now: .seconds(second))
        }
        #expect(keeper.lines == ["warning: cannot look up seed=a", "warning: cannot look up seed=a suppressed=3599"])
        log.flush(now: .seconds(3_758))
        #expect(keeper.lines.count == 2)
        log.flush(now: .seconds(3_759))
        #expect(keeper.lines.last == "notice: resolved: cannot look up seed=a suppressed=99")
        log.say(.lookup, .warning, "cannot look up", ["seed": "b"], now: .seconds(3_760))
        #expect(keeper.lines.last == "warning: cannot look up seed=b")
    }

    @Test("a single occurrence logs no resolution")
    func happensOnce() {
        let keeper = ClusterLogRecorder()
        var log = DeduplicatingLog(keeper.logger)
        log.say(.socket, .error, "broke", [:], now: .zero)
        log.flush(now: .seconds(100))
        #expect(keeper.lines == ["error: broke "])
    }

    @Test("sources are logged separately up to a limit")
    func sources() {
        let keeper = ClusterLogRecorder()
        var log = DeduplicatingLog(keeper.logger)
        for _ in 0..<3 {
            for source in 0..<UInt8(200) {
                log.say(.dropped(.foreign, .udp, source: [source]), .warning, "dropped", [:], now: .seconds(1))
            }
        }
        #expect(keeper.lines.count == DeduplicatingLog.sourcesMax + 1)
    }
}
