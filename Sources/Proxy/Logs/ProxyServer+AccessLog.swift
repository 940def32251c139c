package import ApusConfiguration
import Logging
import Logs
import NIOConcurrencyHelpers
import NIOCore

struct AccessLogs {
    /// The log of the configuration in force; nil for none.
    var present: AccessLog?
    /// The logs before it, as long as exchanges that began then may write there.
    var former: [AccessLog] = []
    /// The problem of the present log that was last reported.
    var toldTrouble: String?
    /// How many bytes had been dropped when that was last reported, and when that was.
    var toldLoss: (bytes: UInt64, time: ContinuousClock.Instant)?

    /// Forgets the former ones that nobody writes to any more, which closes them.
    mutating func forgetUnused() {
        for index in self.former.indices.reversed() where isKnownUniquelyReferenced(&self.former[index]) {
            self.former.remove(at: index)
        }
    }
}

/// The access log that a new configuration asks for cannot be written.
struct AccessLogFailure: Error, CustomStringConvertible {
    let reason: String

    var description: String { "log.access: \(reason)" }
}

extension ProxyServer {
    /// The time between two log lines about dropped ones.
    private static let lossInterval = Duration.seconds(10)

    /// Opens the access log that a new configuration asks for.
    ///
    /// - Parameter configuration: The new one.
    /// - Returns: What puts the log into effect.
    /// - Throws: Why it cannot be opened; the present one stays.
    package func openAccessLog(for configuration: Configuration) async throws -> @Sendable () async -> Void {
        let present = self.accessLogs.withLockedValue { $0.present }
        if let present, present.isFor(configuration.log) { return {} }
        let log = AccessLog(configuration.log, former: present, counts: self.accessLogCounts)
        if let log, log.output !== present?.output, let trouble = await log.output.opening() {
            throw AccessLogFailure(reason: trouble)
        }
        return { await self.use(log) }
    }

    private func use(_ log: AccessLog?) async {
        self.accessLogs.withLockedValue { logs in
            if let present = logs.present { logs.former.append(present) }
            logs.present = log
        }
        for worker in self.workers { try? await worker.eventLoop.submit { worker.use(log) }.get() }
    }

    /// Lets go of the access log's file, which may have been rotated; returns before a new one is opened.
    package func reopenAccessLog() {
        self.accessLogs.withLockedValue { $0.present }?.output.reopen()
    }

    /// Hands over what is gathered of the access log, so that it is never much older than the interval of the calls.
    package func flushAccessLogs() {
        guard self.accessLogs.withLockedValue({ $0.present != nil }) else { return }
        for worker in self.workers {
            worker.eventLoop.execute { worker.accessLog?.flush() }
        }
    }

    /// Tells an operator what has become wrong with the access log, and how much of it was lost; to be called now and then.
    package func reviewAccessLog() { self.reviewAccessLog(isEnd: false) }

    private func reviewAccessLog(isEnd: Bool) {
        let losses = self.accessLogCounts.now
        let (trouble, isNews, lost) = self.accessLogs.withLockedValue { logs -> (String?, Bool, UInt64) in
            logs.forgetUnused()
            let trouble = logs.present?.output.trouble
            defer { logs.toldTrouble = trouble }
            let told = logs.toldLoss
            let isDue = isEnd || told.map { .now - $0.time >= Self.lossInterval } ?? true
            let lost = isDue ? losses.bytes - (told?.bytes ?? 0) : 0
            if lost > 0 { logs.toldLoss = (losses.bytes, .now) }
            return (trouble, trouble != logs.toldTrouble, lost)
        }
        if isNews, let trouble {
            self.logger.error("the access log has trouble", metadata: ["reason": "\(trouble)"])
        } else if isNews {
            self.logger.notice("the access log is written again")
        }
        if lost > 0 {
            self.logger.warning(
                "lines of the access log were dropped, since they could not be written in time",
                metadata: ["bytes": "\(lost)"]
            )
        }
    }

    /// Writes the rest of all access logs.
    func closeAccessLogs() async {
        let logs = self.accessLogs.withLockedValue { $0.former + [$0.present].compactMap(\.self) }
        for log in logs { await log.output.close() }
        self.reviewAccessLog(isEnd: true)
    }
}
