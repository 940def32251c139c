/// The numbers of `/proc/PID/stat` that Apus uses; see proc_pid_stat(5).
package struct ProcessStat: Equatable {
    /// Processor time in user mode, in clock ticks.
    var userTicks: UInt64
    /// Processor time in the kernel, in clock ticks.
    var systemTicks: UInt64
    /// Start of the process after boot, in clock ticks.
    package var startTicksSinceBoot: UInt64
    var residentPages: UInt64

    /// Parses the line in `/proc/PID/stat`, or returns nil if it is malformed.
    package init?(line: String) {
        // The second field is the program's name in parentheses and may itself hold spaces and parentheses.
        guard let nameEnd = line.utf8.lastIndex(of: UInt8(ascii: ")")) else { return nil }
        let fields = line.utf8[nameEnd...].dropFirst().split { $0 <= UInt8(ascii: " ") }
        // The man page numbers fields from 1, and `fields` starts at field 3.
        func field(_ number: Int) -> UInt64? {
            let index = number - 3
            return fields.indices.contains(index) ? UInt64(Substring(fields[index])) : nil
        }
        guard let user = field(14), let system = field(15), let start = field(22), let resident = field(24) else {
            return nil
        }
        userTicks = user
        systemTicks = system
        startTicksSinceBoot = start
        residentPages = resident
    }
}
