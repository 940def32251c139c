import CSystemd
import Glibc

/// Reports the node's state to systemd, if that started this process: `sd_notify(3)`.
///
/// Without systemd every call does nothing.
package enum SystemdNotifier {
    /// Reports that the node serves traffic, or has applied a new configuration.
    package static func notifyReady(status: String) {
        self.notify("READY=1\nSTATUS=\(self.singleLine(status))")
    }

    /// Reports that a new configuration is being applied; ``notifyReady(status:)`` must follow, even if that fails.
    ///
    /// The message contains a timestamp by which systemd distinguishes reloads (`Type=notify-reload`, systemd 253);
    /// older versions ignore it.
    package static func notifyReloading() {
        var now = timespec()
        clock_gettime(CLOCK_MONOTONIC, &now)
        let microseconds = UInt64(now.tv_sec) * 1_000_000 + UInt64(now.tv_nsec) / 1_000
        self.notify("RELOADING=1\nMONOTONIC_USEC=\(microseconds)")
    }

    /// Reports that the node is shutting down.
    package static func notifyStopping(status: String) {
        self.notify("STOPPING=1\nSTATUS=\(self.singleLine(status))")
    }

    /// Sets the line that `systemctl status` shows.
    package static func notifyStatus(_ text: String) {
        self.notify("STATUS=\(self.singleLine(text))")
    }

    /// Reports that the node still works; to be called at least every ``watchdogInterval``.
    package static func pingWatchdog() {
        self.notify("WATCHDOG=1")
    }

    /// Extends systemd's start or stop timeout, counted from now.
    package static func extendTimeout(by duration: Duration) {
        let microseconds = max(0, duration / .microseconds(1))
        self.notify("EXTEND_TIMEOUT_USEC=\(UInt64(microseconds))")
    }

    /// How often ``pingWatchdog()`` must be called: half of `WatchdogSec=`, or nil if the unit has none.
    package static var watchdogInterval: Duration? {
        var microseconds: UInt64 = 0
        guard sd_watchdog_enabled(0, &microseconds) > 0, microseconds > 0 else { return nil }
        return .microseconds(Int64(clamping: microseconds / 2))
    }

    /// Replaces line breaks, because sd_notify(3) treats each line as a separate variable assignment.
    private static func singleLine(_ text: String) -> String {
        String(text.map { $0.isNewline ? " " : $0 })
    }

    private static func notify(_ state: String) {
        _ = sd_notify(0, state)
    }
}
