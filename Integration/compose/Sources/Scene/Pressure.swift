import Foundation

/// Measures CPU contention with the kernel's pressure stall information.
///
/// Scenarios have time limits, so a failure may only mean that the machine is busy.
enum Pressure {
    /// The time during which something waited for a processor, since the machine's start.
    ///
    /// - Returns: Seconds, or nil where the kernel does not account for it.
    static func waited() -> Double? {
        guard let text = try? String(contentsOfFile: "/proc/pressure/cpu", encoding: .utf8),
            let line = text.split(separator: "\n").first(where: { $0.hasPrefix("some ") }),
            let total = line.split(separator: "total=").last, let microseconds = Double(total)
        else { return nil }
        return microseconds / 1_000_000
    }
}
