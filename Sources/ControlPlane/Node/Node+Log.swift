package import ApusConfiguration
package import Logging
import Logs
import Proxy

/// Logging setup.
///
/// Messages go to the journal with structured fields if stderr is connected to it, otherwise to stderr.
extension Node {
    /// Creates the log handler for a logger label.
    package static func logHandler(label: String) -> any LogHandler { NodeLog.shared.makeLogHandler(label: label) }

    /// Applies the configured log level and destination to all loggers of the process.
    package static func applyLogSettings(of configuration: Configuration) {
        let log: Configuration.Log = configuration.log
        NodeLog.shared.hide(configuration.secrets)
        NodeLog.shared.level = Logger.Level(rawValue: log.level.rawValue) ?? .info
        NodeLog.shared.setSyslogServer(log.syslog.map(SyslogServer.init), maxMessageBytes: log.maxMessageSize)
    }

    /// Writes an optional final message verbatim to stderr, and flushes the log unless its reader has stalled.
    package static func flushLog(finalMessage message: String? = nil) async {
        if let message { NodeLog.shared.printToStandardError(message) }
        await NodeLog.shared.flush()
    }
}
