import Base
import Glibc

/// Runs external programs that create and delete DNS-01 TXT records.
///
/// The arguments match lego's `exec` provider: `present` or `cleanup`, the record name with a trailing dot, and the
/// value. The environment has certbot's hook variables plus the node's, which may hold credentials.
enum DNSChallengeHook {
    private static let timeout = Duration.seconds(120)
    /// Bytes of a program's output that are reported when it fails.
    private static let maxReportedOutputBytes = 300
    /// Prefixes of the systemd variables that hooks must not inherit.
    private static let systemdVariablePrefixes = ["NOTIFY_SOCKET=", "LISTEN_", "WATCHDOG_"]

    /// Runs a hook for a challenge's TXT record; blocks.
    ///
    /// - Returns: An error message, or nil on success.
    static func run(program: String, action: String, challenge: ACMEOrderStateMachine.ChallengeResponse)
        -> String?
    {
        let arguments = [program, action, "_acme-challenge.\(challenge.name).", challenge.txtRecordValue]
        let variables = [
            "CERTBOT_DOMAIN=\(challenge.name)", "CERTBOT_VALIDATION=\(challenge.txtRecordValue)",
            "CERTBOT_TOKEN=\(challenge.token)",
        ]
        return self.run(arguments: arguments, environmentVariables: variables).map { "\(program) \(action): \($0)" }
    }

    /// Runs a program and waits for it to exit.
    ///
    /// - Returns: An error message, or nil on success.
    private static func run(arguments: [String], environmentVariables variables: [String]) -> String? {
        // If SIGCHLD was inherited as ignored, the exit status would be discarded.
        signal(SIGCHLD, SIG_DFL)
        var ends: [CInt] = [-1, -1]
        guard pipe(&ends) == 0 else { return String(cString: strerror(errno)) }
        for end in ends { _ = fcntl(end, F_SETFD, FD_CLOEXEC) }
        _ = fcntl(ends[0], F_SETFL, O_NONBLOCK)
        defer { close(ends[0]) }
        let (code, process) = self.spawn(arguments: arguments, environmentVariables: variables, output: ends[1])
        close(ends[1])
        guard code == 0 else { return String(cString: strerror(code)) }
        let end = ContinuousClock.now + self.timeout
        var (captured, status) = ([UInt8](), CInt(0))
        while true {
            let ended = waitpid(process, &status, WNOHANG)
            if ended < 0, errno != EINTR { return "waitpid failed: \(String(cString: strerror(errno)))" }
            let isOver = ended > 0
            var chunk = [UInt8](repeating: 0, count: 4_096)
            let count = read(ends[0], &chunk, chunk.count)
            if count > 0, captured.count < self.maxReportedOutputBytes { captured += chunk[..<count] }
            if isOver { break }
            if ContinuousClock.now >= end { kill(-process, SIGKILL) }
            usleep(10_000)
        }
        guard status != 0 else { return nil }
        let text = String(decoding: captured.prefix(self.maxReportedOutputBytes), as: UTF8.self)
            .split(whereSeparator: \.isNewline).joined(separator: " ")
        let ending = status & 0x7F == 0 ? "status \(status >> 8 & 0xFF)" : "killed by signal \(status & 0x7F)"
        return text.isEmpty ? ending : "\(ending): \(text)"
    }

    private static func spawn(
        arguments: [String],
        environmentVariables variables: [String],
        output: CInt
    ) -> (code: CInt, process: pid_t) {
        var actions = posix_spawn_file_actions_t()
        posix_spawn_file_actions_init(&actions)
        defer { posix_spawn_file_actions_destroy(&actions) }
        posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, "/dev/null", O_RDONLY, 0)
        posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO)
        posix_spawn_file_actions_adddup2(&actions, output, STDERR_FILENO)
        var argv: [UnsafeMutablePointer<CChar>?] = arguments.map { strdup($0) } + [nil]
        var environment: [UnsafeMutablePointer<CChar>?] =
            (variables + self.inheritedEnvironment).map { strdup($0) } + [nil]
        defer { for text in argv + environment { free(text) } }
        // Use a new process group, so that it can be killed as a whole, and default signal handling.
        var attributes = posix_spawnattr_t()
        posix_spawnattr_init(&attributes)
        defer { posix_spawnattr_destroy(&attributes) }
        var (none, all) = (sigset_t(), sigset_t())
        sigemptyset(&none)
        sigfillset(&all)
        posix_spawnattr_setsigmask(&attributes, &none)
        posix_spawnattr_setsigdefault(&attributes, &all)
        let flags = POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF
        posix_spawnattr_setflags(&attributes, Int16(flags))
        var process: pid_t = 0
        return (posix_spawn(&process, arguments[0], &actions, &attributes, &argv, &environment), process)
    }

    /// The node's environment variables without those from systemd.
    private static var inheritedEnvironment: [String] {
        let bytes = (try? FileContents(path: "/proc/self/environ", maxSize: 1 << 20).bytes) ?? []
        return bytes.split(separator: 0).map { String(decoding: $0, as: UTF8.self) }.filter { variable in
            !self.systemdVariablePrefixes.contains { variable.hasPrefix($0) }
        }
    }
}
