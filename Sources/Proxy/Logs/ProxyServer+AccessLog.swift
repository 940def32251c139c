package import ApusConfiguration
import Logging
import Logs
import NIOConcurrencyHelpers
import NIOCore

struct AccessLogs {
    /// The log of the current configuration, if any.
    var present: AccessLog?
    /// Replaced logs that earlier exchanges may still write to.
    var former: [AccessLog] = []
    var toldTrouble: String?
    /// The dropped byte count at the last warning, and its time.
    var toldLoss: (bytes: UInt64, time: ContinuousClock.Instant)?

    /// Releases the replaced logs that are no longer in use, which closes them.
    mutating func forgetUnused() {
        for index in self.former.indices.reversed() where isKnownUniquelyReferenced(&self.former[index]) {
            self.former.remove(at: index)
        }
    }
}

/// A new configuration's access log cannot be opened.
struct AccessLogFailure: Error, CustomStringConvertible {
    let reason: String

    var description: String { "log.access: \(reason)" }
}

extension ProxyServer {
    private static let lossInterval = Duration.seconds(10)

    /// Opens a new configuration's access log.
    ///
    /// - Parameter configuration: The new configuration.
    /// - Returns: A closure that switches to the log.
    /// - Throws: An error if the log cannot be opened, in which case the current one stays in use.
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

    /// Reopens the access log file asynchronously, for log rotation.
    package func reopenAccessLog() {
        self.accessLogs.withLockedValue { $0.present }?.output.reopen()
    }

    /// Flushes every event loop's buffered lines.
    ///
    /// Call it periodically to bound their delay.
    package func flushAccessLogs() {
        guard self.accessLogs.withLockedValue({ $0.present != nil }) else { return }
        for worker in self.workers {
            worker.eventLoop.execute { worker.accessLog?.flush() }
        }
    }

    /// Logs access log write errors and dropped lines.
    ///
    /// Call it periodically.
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
            self.logger.error("cannot write access log", metadata: ["reason": "\(trouble)"])
        } else if isNews {
            self.logger.notice("access log recovered")
        }
        if lost > 0 {
            self.logger.warning(
                "dropped access log lines that could not be written in time",
                metadata: ["bytes": "\(lost)"]
            )
        }
    }

    /// Flushes and closes all access logs.
    func closeAccessLogs() async {
        let logs = self.accessLogs.withLockedValue { $0.former + [$0.present].compactMap(\.self) }
        for log in logs { await log.output.close() }
        self.reviewAccessLog(isEnd: true)
    }
}
