import Glibc
import TestSupport

/// An external program, such as curl or openssl, run as a client or server.
///
/// Its stdin and stdout share one socket, so it can be used like any other stream.
final class ExternalProgram: Sendable {
    /// The program's input and output.
    let stream: ByteStream
    private let process: pid_t
    private let status = Monitor<CInt?>(nil)

    /// Starts a program found in PATH.
    ///
    /// - Parameters:
    ///   - command: The program and its arguments.
    ///   - capturesStderr: Whether stderr is merged into the output.
    ///   - inherited: A descriptor to pass as number 3.
    ///   - environment: Variables in addition to PATH.
    /// - Throws: ``WireError`` if the program cannot be started.
    init(
        command: [String],
        capturesStderr: Bool = true,
        inherited: CInt? = nil,
        environment: [String] = []
    ) throws {
        var ends: [CInt] = [-1, -1]
        guard socketpair(AF_UNIX, CInt(SOCK_STREAM.rawValue) | CInt(SOCK_CLOEXEC.rawValue), 0, &ends) == 0 else {
            throw WireError.system("socketpair", errno)
        }
        defer { Glibc.close(ends[1]) }
        TestSocket.setDeadline(seconds: TestSocket.deadlineSeconds, on: ends[0])
        self.stream = ByteStream(ends[0])
        var actions = posix_spawn_file_actions_t()
        posix_spawn_file_actions_init(&actions)
        defer { posix_spawn_file_actions_destroy(&actions) }
        posix_spawn_file_actions_adddup2(&actions, ends[1], 0)
        posix_spawn_file_actions_adddup2(&actions, ends[1], 1)
        if capturesStderr {
            posix_spawn_file_actions_adddup2(&actions, ends[1], 2)
        } else {
            posix_spawn_file_actions_addopen(&actions, 2, "/dev/null", O_WRONLY, 0)
        }
        if let inherited { posix_spawn_file_actions_adddup2(&actions, inherited, 3) }
        var process: pid_t = 0
        let variables = ["PATH=/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C"] + environment
        let code = ProcessSpawner.spawn(&actions, closingFrom: inherited == nil ? 3 : 4) { fileActions in
            Self.withStrings(command) { arguments in
                Self.withStrings(variables) { posix_spawnp(&process, command[0], fileActions, nil, arguments, $0) }
            }
        }
        guard code == 0 else { throw WireError.system("posix_spawnp \(command[0])", code) }
        self.process = process
    }

    /// Starts a program without further options.
    convenience init(_ command: String...) throws { try self.init(command: command) }

    deinit { self.stop() }

    /// Reads the remaining output and waits for the program to exit.
    ///
    /// - Returns: The exit status (negative for a signal) and the output.
    @discardableResult
    func waitForExit() throws -> (status: CInt, text: String) {
        let text = String(decoding: try self.stream.readToEnd(), as: UTF8.self)
        return (self.reap(), text)
    }

    /// Kills the program if it is still running.
    func stop() {
        guard self.status.now == nil else { return }
        kill(self.process, SIGKILL)
        _ = self.reap()
        self.stream.close()
    }

    func signal(_ number: CInt) { kill(self.process, number) }

    private func reap() -> CInt {
        self.status.update { status in
            if let status { return status }
            var raw: CInt = 0
            while waitpid(self.process, &raw, 0) < 0, errno == EINTR {}
            let ended = raw & 0x7F == 0 ? (raw >> 8) & 0xFF : -(raw & 0x7F)
            status = ended
            return ended
        }
    }

    private static func withStrings<Result>(
        _ texts: [String],
        _ body: (UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>) -> Result
    ) -> Result {
        let list = UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>.allocate(capacity: texts.count + 1)
        for (index, text) in texts.enumerated() { list[index] = strdup(text) }
        list[texts.count] = nil
        defer {
            for index in texts.indices { free(list[index]) }
            list.deallocate()
        }
        return body(list)
    }
}
