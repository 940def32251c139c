import ApusConfiguration
import Base
import ConfigurationReader
import Glibc

/// A process that listens on a port, according to /proc.
struct ListeningProcess {
    /// The process ID, or nil if it is not visible to this user.
    private var pid: Int?
    private var name = ""
    private(set) var userID: uid_t

    var isPIDKnown: Bool { self.pid != nil }
    /// Whether the listening process is systemd, which listens on behalf of services.
    var isSystemd: Bool { self.pid == 1 }

    /// A description of the listening process for port conflict messages.
    var displayDescription: String {
        if let pid { return "\(self.name) (process \(pid))" }
        return "a process owned by "
            + (getpwuid(self.userID).map { String(cString: $0.pointee.pw_name) } ?? "user \(self.userID)")
    }

    /// Whether the process is an Apus node using this configuration file, or belongs to the `apus` user and cannot be
    /// inspected.
    func isNodeUsingConfiguration(_ file: String) -> Bool {
        guard let pid else { return getpwnam("apus")?.pointee.pw_uid == self.userID }
        guard HostConfigurationEnvironment.isApusProcess(pid) else { return false }
        let host = HostConfigurationEnvironment()
        let directory = host.canonicalPath(of: "/proc/\(pid)/cwd")
        // Skip the program name and `run`, leaving options, their values and possibly the file.
        let words = HostConfigurationEnvironment.procFileContents(of: "/proc/\(pid)/cmdline").split(separator: "\0")
            .dropFirst(2)
            .map { $0.split(separator: "=", maxSplits: 1).last.map(String.init) ?? "" }
        let files = words.map { $0.hasPrefix("/") ? $0 : "\(directory)/\($0)" }.filter(Self.isFile)
        let wanted = host.canonicalPath(of: file)
        return files.isEmpty
            ? file == ConfigurationFileArguments.defaultPath : files.contains { host.canonicalPath(of: $0) == wanted }
    }

    /// The `--instance` number, if the process is a node that has one.
    var instanceNumber: Int? { self.pid.flatMap(Self.instanceNumber(ofProcess:)) }

    /// The `--instance` numbers of all nodes that this user can see.
    static var runningInstanceNumbers: Set<Int> {
        let paths: [String] = HostConfigurationEnvironment().paths(matching: "/proc/[0-9]*")
        return Set(paths.compactMap { Int($0.dropFirst("/proc/".count)).flatMap(Self.instanceNumber(ofProcess:)) })
    }

    private static func instanceNumber(ofProcess pid: Int) -> Int? {
        guard HostConfigurationEnvironment.isApusProcess(pid) else { return nil }
        let words: [Substring] = HostConfigurationEnvironment.procFileContents(of: "/proc/\(pid)/cmdline")
            .split { $0 == "\0" || $0 == "=" }
        guard words.dropFirst().first == "run", let index = words.firstIndex(of: "--instance"),
            let number = words.dropFirst(index + 1).first.flatMap({ Int($0) })
        else { return nil }
        return RunCommand.instanceNumbers.contains(number) ? number : nil
    }

    private static func isFile(_ path: String) -> Bool {
        var status = stat()
        return stat(path, &status) == 0 && status.st_mode & S_IFMT == S_IFREG
    }

    /// Returns the distinct processes whose listening sockets conflict with an address.
    static func all(listeningOn address: Endpoint, isUDP: Bool) -> [Self] {
        // If the process has switched to the service's user, switch back temporarily, since only root can see other users' sockets.
        let user = geteuid()
        let isRaised = user != getuid() && seteuid(getuid()) == 0
        defer { if isRaised { seteuid(user) } }
        let owners = Self.socketOwners(conflictingWith: address, isUDP: isUDP)
        guard !owners.isEmpty else { return [] }
        var holders: [Self] = []
        var seen: Set<String> = []
        for path in HostConfigurationEnvironment().paths(matching: "/proc/[0-9]*/fd") {
            guard let pid = path.split(separator: "/").dropFirst().first.flatMap({ Int($0) }) else { continue }
            let sockets = Set(Self.symlinkTargets(in: path)).intersection(owners.keys)
            guard let socket = sockets.first, let user = owners[socket] else { continue }
            seen.formUnion(sockets)
            let name = HostConfigurationEnvironment.procFileContents(of: "/proc/\(pid)/comm").filter { !$0.isNewline }
            holders.append(Self(pid: pid, name: name, userID: user))
        }
        // With socket activation both systemd (PID 1) and the node hold the socket, so report only the node.
        if holders.count > 1 { holders.removeAll { $0.pid == 1 } }
        return holders + owners.filter { !seen.contains($0.key) }.map { Self(pid: nil, userID: $0.value) }
    }

    /// Returns the owner of each listening socket that conflicts with an address, keyed by its /proc link target.
    private static func socketOwners(conflictingWith address: Endpoint, isUDP: Bool) -> [String: uid_t] {
        guard case .ip(let scopedHost, let port) = address else { return [:] }
        // /proc/net omits the zone of a link-local address.
        let address: Endpoint = .ip(String(scopedHost.prefix { $0 != "%" }), port: port)
        var owners: [String: uid_t] = [:]
        for table in isUDP ? ["udp", "udp6"] : ["tcp", "tcp6"] {
            for line in HostConfigurationEnvironment.procFileContents(of: "/proc/net/\(table)").split(separator: "\n")
                .dropFirst()
            {
                let words = line.split(separator: " ")
                guard words.count > 9, words[3] == (isUDP ? "07" : "0A"), let user = uid_t(words[7]),
                    words[1].split(separator: ":").last.flatMap({ Int($0, radix: 16) }) == port,
                    let host = Self.ipAddress(fromProcHex: words[1].prefix { $0 != ":" }),
                    address.hasBindAddressOverlapping(.ip(host.text, port: port))
                else { continue }
                owners["socket:[\(words[9])]"] = user
            }
        }
        return owners
    }

    /// Parses an IP address from /proc/net, which prints it as 32-bit words in host byte order.
    private static func ipAddress(fromProcHex text: Substring) -> IPAddress? {
        var bytes: [UInt8] = []
        for offset in stride(from: 0, to: text.count, by: 8) {
            guard let word = UInt32(text.dropFirst(offset).prefix(8), radix: 16) else { return nil }
            withUnsafeBytes(of: word) { bytes += $0 }
        }
        return bytes.withUnsafeBytes { IPAddress(bytes: $0) }
    }

    private static func symlinkTargets(in directory: String) -> [String] {
        HostConfigurationEnvironment().paths(matching: "\(directory)/*").compactMap {
            HostConfigurationEnvironment.readLink($0)
        }
    }
}
