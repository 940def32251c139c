import Glibc

/// The Unix user that the Apus systemd service (`apus@.service`) runs as.
struct SystemdServiceUser {
    private static let serviceUnitName = "apus@.service"

    let name: String
    /// The directories that systemd's sandboxing hides from the service.
    let directoriesHiddenBySandbox: [String]
    private let userID: uid_t
    private let groupID: gid_t

    /// Reads the service's user from its unit files; nil if systemd is not running or `User=` names no existing user.
    init?(in directories: [String] = ["/usr/lib/systemd/system", "/run/systemd/system", "/etc/systemd/system"]) {
        guard access("/run/systemd/system", F_OK) == 0 else { return nil }
        let host = HostConfigurationEnvironment()
        let units = directories.filter { access("\($0)/\(Self.serviceUnitName)", R_OK) == 0 }.suffix(1).map {
            "\($0)/\(Self.serviceUnitName)"
        }
        let dropIns = directories.flatMap { host.paths(matching: "\($0)/\(Self.serviceUnitName).d/*.conf") }
        let lines = (units + dropIns).compactMap { try? host.readFile(at: $0) }.flatMap { bytes in
            String(decoding: bytes, as: UTF8.self).split(whereSeparator: \.isNewline)
        }
        func value(_ key: String) -> String {
            lines.last { $0.hasPrefix("\(key)=") }?.dropFirst(key.count + 1).filter { $0 != " " } ?? ""
        }
        func isOn(_ key: String) -> Bool { ["yes", "true", "on", "1", "tmpfs"].contains(value(key)) }
        let name = value("User")
        guard !name.isEmpty, let entry = getpwnam(name) else { return nil }
        (self.name, self.userID, self.groupID) = (name, entry.pointee.pw_uid, entry.pointee.pw_gid)
        self.directoriesHiddenBySandbox =
            (isOn("ProtectHome") ? ["/home", "/root", "/run/user"] : [])
            + (isOn("PrivateTmp") ? ["/tmp", "/var/tmp"] : [])
    }

    /// Switches the effective user and groups, so that files and ports are checked with the service's permissions.
    ///
    /// - Returns: Whether the switch succeeded.
    func trySwitchEffectiveUser() -> Bool {
        geteuid() == 0 && initgroups(self.name, self.groupID) == 0 && setegid(self.groupID) == 0
            && seteuid(self.userID) == 0
    }
}
