import Glibc

/// The Unix user that the Apus systemd service (`apus@.service`) runs as.
struct SystemdServiceUser {
    let name: String
    private let userID: uid_t
    private let groupID: gid_t

    /// Looks up a unit's user; nil if systemd is not running or `User=` names no existing user.
    init?(of unit: SystemdServiceUnit) {
        guard access("/run/systemd/system", F_OK) == 0, !unit.userName.isEmpty, let entry = getpwnam(unit.userName)
        else { return nil }
        (self.name, self.userID, self.groupID) = (unit.userName, entry.pointee.pw_uid, entry.pointee.pw_gid)
    }

    /// Switches the effective user and groups, so that files and ports are checked with the service's permissions.
    ///
    /// - Returns: Whether the switch succeeded.
    func trySwitchEffectiveUser() -> Bool {
        geteuid() == 0 && initgroups(self.name, self.groupID) == 0 && setegid(self.groupID) == 0
            && seteuid(self.userID) == 0
    }
}
