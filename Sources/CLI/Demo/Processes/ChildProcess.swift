import Glibc

/// A process of the demo, running this same binary.
final class ChildProcess {
    struct SpawnError: Error, CustomStringConvertible {
        var name: String
        var code: Int32

        var description: String { "cannot start \(name): \(String(cString: strerror(code)))" }
    }

    enum Termination: Equatable {
        case exited(Int32)
        case killed(signal: Int32)
    }

    let name: String
    /// The non-blocking read end of the child's stdout.
    let stdoutDescriptor: Int32
    let pid: pid_t
    private var stdinDescriptor: Int32
    private var cachedExitStatus: Termination?

    /// Starts `apus ARGUMENTS` in a new process group, with stderr redirected to the file `log`.
    init(name: String, arguments: [String], log: String) throws {
        self.name = name
        var stdin = [Int32](repeating: -1, count: 2)
        var stdout = [Int32](repeating: -1, count: 2)
        guard Self.makePipe(&stdin) else { throw SpawnError(name: name, code: errno) }
        guard Self.makePipe(&stdout) else {
            let code = errno
            stdin.forEach { close($0) }
            throw SpawnError(name: name, code: code)
        }
        let (code, pid) = Self.spawn(arguments, stdin: stdin[0], stdout: stdout[1], logPath: log)
        close(stdin[0])
        close(stdout[1])
        guard code == 0 else {
            close(stdin[1])
            close(stdout[0])
            throw SpawnError(name: name, code: code)
        }
        // Make writes to the child's stdin non-blocking, so that a hung child cannot hang the demo.
        _ = fcntl(stdin[1], F_SETFL, O_NONBLOCK)
        _ = fcntl(stdout[0], F_SETFL, O_NONBLOCK)
        self.pid = pid
        stdinDescriptor = stdin[1]
        stdoutDescriptor = stdout[0]
    }

    deinit {
        closeInput()
        close(stdoutDescriptor)
    }

    /// Writes a line to the child's stdin, and returns false if that fails.
    func writeLine(_ line: String) -> Bool {
        let bytes = Array((line + "\n").utf8)
        return stdinDescriptor >= 0 && write(stdinDescriptor, bytes, bytes.count) == bytes.count
    }

    /// Closes the child's stdin, which asks it to exit.
    func closeInput() {
        if stdinDescriptor >= 0 { close(stdinDescriptor) }
        stdinDescriptor = -1
    }

    /// Sends a signal unless the child has exited.
    func send(signal: Int32) {
        if termination == nil { kill(pid, signal) }
    }

    /// How the child exited, or nil while it is running.
    var termination: Termination? {
        if let cachedExitStatus { return cachedExitStatus }
        var status: Int32 = 0
        guard waitpid(pid, &status, WNOHANG) == pid else { return nil }
        let signal = status & 0x7F
        cachedExitStatus = signal == 0 ? .exited((status >> 8) & 0xFF) : .killed(signal: signal)
        return cachedExitStatus
    }

    /// Waits for the child to exit, and kills it at the deadline.
    func waitForExit(until deadline: ContinuousClock.Instant) -> Termination {
        while true {
            if let termination { return termination }
            if ContinuousClock.now >= deadline { kill(pid, SIGKILL) }
            usleep(10_000)
        }
    }

    /// Creates a close-on-exec pipe, which children inherit only as a standard descriptor.
    private static func makePipe(_ ends: inout [Int32]) -> Bool {
        guard pipe(&ends) == 0 else { return false }
        for end in ends { _ = fcntl(end, F_SETFD, FD_CLOEXEC) }
        return true
    }

    private static func spawn(
        _ arguments: [String],
        stdin: Int32,
        stdout: Int32,
        logPath: String
    ) -> (code: Int32, pid: pid_t) {
        var actions = posix_spawn_file_actions_t()
        posix_spawn_file_actions_init(&actions)
        defer { posix_spawn_file_actions_destroy(&actions) }
        posix_spawn_file_actions_adddup2(&actions, stdin, STDIN_FILENO)
        posix_spawn_file_actions_adddup2(&actions, stdout, STDOUT_FILENO)
        posix_spawn_file_actions_addopen(&actions, STDERR_FILENO, logPath, O_WRONLY | O_CREAT | O_APPEND, 0o600)
        var attributes = posix_spawnattr_t()
        posix_spawnattr_init(&attributes)
        defer { posix_spawnattr_destroy(&attributes) }
        // Use a separate process group, so Ctrl-C reaches only the demo, which stops its children in order.
        posix_spawnattr_setflags(&attributes, Int16(POSIX_SPAWN_SETPGROUP))
        posix_spawnattr_setpgroup(&attributes, 0)
        var argv: [UnsafeMutablePointer<CChar>?] = (["apus"] + arguments).map { strdup($0) }
        argv.append(nil)
        defer { argv.forEach { free($0) } }
        var pid: pid_t = 0
        let code = posix_spawn(&pid, "/proc/self/exe", &actions, &attributes, argv, environ)
        return (code, pid)
    }
}
