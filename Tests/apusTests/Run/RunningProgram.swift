import Glibc
import TestSupport
import Testing

@testable import Demo
@testable import apus

/// An `apus` child process.
final class RunningProgram {
    private let pid: pid_t
    private let output: Int32
    private var reader: LineReader
    private var hasEnded = false
    /// The combined stdout and stderr so far.
    private(set) var lines: [String] = []

    /// Starts `apus ARGUMENTS` with this environment, and passes `sockets` as systemd does.
    init(_ arguments: [String], environment: [String] = [], sockets: [CInt] = []) throws {
        (self.pid, self.output) = try Self.start(arguments, environment: environment, sockets: sockets)
        self.reader = LineReader(self.output)
    }

    /// Starts the program.
    ///
    /// - Returns: The process ID and its output pipe, which the caller must close.
    static func start(_ arguments: [String], environment: [String], sockets: [CInt] = []) throws -> (
        pid: pid_t, output: Int32
    ) {
        var ends = [Int32](repeating: -1, count: 2)
        try #require(pipe(&ends) == 0)
        for end in ends { try #require(fcntl(end, F_SETFD, FD_CLOEXEC) == 0) }
        var actions = posix_spawn_file_actions_t()
        posix_spawn_file_actions_init(&actions)
        defer { posix_spawn_file_actions_destroy(&actions) }
        posix_spawn_file_actions_adddup2(&actions, ends[1], STDOUT_FILENO)
        posix_spawn_file_actions_adddup2(&actions, ends[1], STDERR_FILENO)
        // The copies have higher numbers than all targets, so that no socket is overwritten before it is passed.
        let copies = sockets.map { fcntl($0, F_DUPFD_CLOEXEC, CInt(3 + sockets.count)) }
        defer { for copy in copies { close(copy) } }
        for (index, copy) in copies.enumerated() { posix_spawn_file_actions_adddup2(&actions, copy, CInt(3 + index)) }
        let program = try RunningDemo.program()
        let activation = ["sh", "-c", "LISTEN_PID=$$ LISTEN_FDS=\(sockets.count) exec \"$0\" \"$@\"", program]
        let (path, command) = sockets.isEmpty ? (program, ["apus"]) : ("/bin/sh", activation)
        var argv: [UnsafeMutablePointer<CChar>?] = (command + arguments).map { strdup($0) } + [nil]
        var variables: [UnsafeMutablePointer<CChar>?] = environment.map { strdup($0) } + [nil]
        defer { (argv + variables).forEach { free($0) } }
        var pid: pid_t = 0
        let code = ProcessSpawner.spawn(&actions, closingFrom: CInt(3 + sockets.count)) {
            posix_spawn(&pid, path, $0, nil, &argv, &variables)
        }
        close(ends[1])
        try #require(code == 0, "cannot start apus: \(String(cString: strerror(code)))")
        return (pid, ends[0])
    }

    deinit {
        if !self.hasEnded {
            kill(self.pid, SIGKILL)
            waitpid(self.pid, nil, 0)
        }
        close(self.output)
    }

    func send(_ signal: Int32) { kill(self.pid, signal) }

    /// Stops the process as if it hung, and waits until all its threads have stopped.
    func suspend() {
        self.send(SIGSTOP)
        waitpid(self.pid, nil, WUNTRACED)
    }

    /// Reads until a line contains `text`.
    ///
    /// Fails if the program exits first, or after three minutes.
    func untilLine(with text: String) throws {
        let deadline = ContinuousClock.now + .seconds(180)
        while !self.lines.contains(where: { $0.contains(text) }) {
            let isInTime = !self.reader.isAtEnd && ContinuousClock.now < deadline
            try #require(isInTime, "no '\(text)' in:\n\(self.lines.joined(separator: "\n"))")
            self.lines += self.reader.readLines(timeoutMilliseconds: 100)
        }
    }

    /// Reads until EOF and returns the exit status, or -1 if a signal killed the program, as happens after a minute.
    func untilEnded() -> Int32 {
        let latest = ContinuousClock.now + .seconds(60)
        while !self.reader.isAtEnd {
            if ContinuousClock.now > latest { self.send(SIGKILL) }
            self.lines += self.reader.readLines(timeoutMilliseconds: 100)
        }
        var status: Int32 = 0
        waitpid(self.pid, &status, 0)
        self.hasEnded = true
        return status & 0x7F == 0 ? (status >> 8) & 0xFF : -1
    }
}
