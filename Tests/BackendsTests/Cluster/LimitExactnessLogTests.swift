import ClusterLimits
import Logging
import NIOConcurrencyHelpers
import Testing

@testable import Backends

@Suite struct LimitExactnessLogTests {
    private struct Handler: LogHandler {
        let levels: NIOLockedValueBox<[Logger.Level]>
        var metadata: Logger.Metadata = [:]
        var logLevel = Logger.Level.trace

        subscript(metadataKey key: String) -> Logger.Metadata.Value? {
            get { self.metadata[key] }
            set { self.metadata[key] = newValue }
        }

        func log(event: LogEvent) { self.levels.withLockedValue { $0.append(event.level) } }
    }

    /// Returns the levels of the messages for one state per second.
    private func levels(_ reasons: [InexactConnectionLimitReason?]) -> [Logger.Level] {
        let levels = NIOLockedValueBox<[Logger.Level]>([])
        let logger = Logger(label: "test") { _ in Handler(levels: levels) }
        var log = LimitExactnessLog()
        for (second, reason) in reasons.enumerated() { log.update(reason: reason, at: .seconds(second), to: logger) }
        return levels.withLockedValue { $0 }
    }

    @Test func aFlappingStateIsLoggedOnceAMinute() {
        let reasons: [InexactConnectionLimitReason?] = (0..<120).map { $0.isMultiple(of: 2) ? .slowLink : nil }
        #expect(self.levels(reasons) == [.warning, .notice, .warning, .notice])
    }

    @Test func aThrottledWarningFollowsIfItsReasonLasts() {
        #expect(
            self.levels([.slowLink, nil] + Array(repeating: .slowLink, count: 99)) == [.warning, .notice, .warning]
        )
    }

    @Test func anotherReasonIsLoggedAtOnce() {
        #expect(self.levels([.slowLink, .memberUnreachable]) == [.warning, .warning])
    }
}
