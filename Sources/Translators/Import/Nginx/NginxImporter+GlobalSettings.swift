import ApusConfiguration
import ConfigurationReader

// Imports logging and other process-wide nginx settings.

extension NginxImporter {
    /// Imports process-wide settings, such as logging.
    func readGlobalSettings(_ scope: NginxScope) {
        importedConfig.settings = directlyMappedSettings(for: .topLevel, in: scope)
        if importedConfig.settings["log.level"] == "error" || importedConfig.settings["log.level"] == "info" {
            importedConfig.settings["log.level"] = nil
        }
        for log in scope.occurrences("error_log") where !["stderr", "/dev/stderr"].contains(log.firstArgument) {
            reportBehaviorDifference(log, "Apus logs errors to standard error, which systemd sends to the journal")
        }
        readAccessLogs(scope)
    }
}
