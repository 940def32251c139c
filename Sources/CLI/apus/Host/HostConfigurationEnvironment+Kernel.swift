import Glibc

/// Helpers for reading /proc.
extension HostConfigurationEnvironment {
    /// Reads a /proc file, whose size is unknown in advance.
    ///
    /// Returns an empty string if access is denied.
    static func procFileContents(of path: String) -> String {
        guard let file = fopen(path, "re") else { return "" }
        defer { fclose(file) }
        var bytes: [UInt8] = []
        var buffer = [UInt8](repeating: 0, count: 65_536)
        while case let count = fread(&buffer, 1, buffer.count, file), count > 0 { bytes += buffer.prefix(count) }
        return String(decoding: bytes, as: UTF8.self)
    }

    /// Whether a process runs Apus, judging by whether it is named `apus` or has the same name as this executable.
    static func isApusProcess(_ process: Int) -> Bool {
        let name = self.procFileContents(of: "/proc/\(process)/comm")
        return name == "apus\n" || name == self.procFileContents(of: "/proc/self/comm")
    }

    /// Returns the target of a descriptor link, such as `socket:[123]`, or nil if access is denied.
    static func readLink(_ path: String) -> String? {
        var buffer = [UInt8](repeating: 0, count: 64)
        let count = readlink(path, &buffer, buffer.count)
        return count > 0 ? String(decoding: buffer.prefix(count), as: UTF8.self) : nil
    }
}
