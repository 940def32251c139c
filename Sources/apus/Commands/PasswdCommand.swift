import ArgumentParser
import Auth
import Base
import Glibc
import Terminal

/// `apus passwd`: sets a user's password in a `basic_auth` password file.
struct PasswdCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "passwd",
        abstract: "Set a user's password in a file for basic_auth.",
        discussion: """
            Prompts for the password, or reads a line from standard input, and hashes it with bcrypt like htpasswd -B. \
            A running node reloads the file automatically.
            """
    )

    @Argument(help: "The user's name.")
    var user: String

    @Argument(help: "The password file, created if missing. Default: print the entry.", completion: .file())
    var file: String?

    @Flag(help: "Remove the user from the file.")
    var delete = false

    @Option(help: "The bcrypt cost, 4 to 17; each step doubles the hashing time.")
    var cost = 10

    func validate() throws {
        if user.isEmpty || user.hasPrefix("#") || user.contains(where: { $0 == ":" || $0.isNewline }) {
            throw ValidationError("a user name must not be empty, contain a colon or line break, or begin with #")
        }
        if delete, file == nil { throw ValidationError("--delete requires a password file") }
        guard (4...17).contains(cost) else { throw ValidationError("--cost must be 4 to 17, got \(cost)") }
    }

    func run() throws {
        do throws(PasswdFailure) {
            guard !delete else {
                try write(hash: nil)
                return
            }
            let random = (0..<PasswordHash.saltSize).map { _ in UInt8.random(in: .min ... .max) }
            guard let hash = PasswordHash.make(try PasswordPrompt.read(), cost: cost, random: random) else {
                throw PasswdFailure("the system's libcrypt does not support bcrypt")
            }
            if file == nil {
                guard Console.printChecked("\(user):\(hash.text)") else {
                    throw PasswdFailure("cannot write: \(String(cString: strerror(errno)))")
                }
            } else {
                try write(hash: hash)
            }
        } catch {
            Console.printError("apus: \(error.message)")
            throw ExitStatus.failed
        }
    }

    private func write(hash: PasswordHash?) throws(PasswdFailure) {
        guard let file else { return }
        let users = try UsersFile(file)
        guard let changed = PasswordFileEditor.updating(users.bytes, user: user, hash: hash) else {
            throw PasswdFailure("\(file): has no user \(user)")
        }
        try users.replace(with: changed)
    }
}

/// An error of `apus passwd`.
struct PasswdFailure: Error {
    let message: String

    init(_ message: String) { self.message = message }
}

/// Asks for a new password.
enum PasswordPrompt {
    /// Prompts twice without echo on a terminal, and otherwise reads one line.
    static func read() throws(PasswdFailure) -> [UInt8] {
        guard isatty(STDIN_FILENO) == 1 else { return try validatedPassword(readLine(strippingNewline: true)) }
        let first = try prompt("New password: ")
        guard try prompt("Retype password: ") == first else {
            throw PasswdFailure("passwords differ; nothing was changed")
        }
        return first
    }

    private static func prompt(_ label: String) throws(PasswdFailure) -> [UInt8] {
        var before = termios()
        guard tcgetattr(STDIN_FILENO, &before) == 0 else { throw PasswdFailure("cannot read terminal settings") }
        var noEcho = before
        noEcho.c_lflag &= ~tcflag_t(ECHO)
        tcsetattr(STDIN_FILENO, TCSAFLUSH, &noEcho)
        defer { tcsetattr(STDIN_FILENO, TCSAFLUSH, &before) }
        _ = label.withCString { Glibc.write(STDERR_FILENO, $0, strlen($0)) }
        let line = readLine(strippingNewline: true)
        Console.printError("")
        return try validatedPassword(line)
    }

    private static func validatedPassword(_ line: String?) throws(PasswdFailure) -> [UInt8] {
        let password = Array((line ?? "").utf8)
        guard !password.isEmpty else { throw PasswdFailure("a password cannot be empty") }
        guard password.count <= 72 else {
            throw PasswdFailure("the password exceeds bcrypt's limit of 72 bytes")
        }
        return password
    }
}

/// A password file, which is replaced atomically so that readers never see a partial write.
struct UsersFile {
    private static let maxFileSize = 1 << 20
    /// The group that the packaged node runs as, which has to read the file.
    private static let serviceGroup = "apus"

    let bytes: [UInt8]
    private let path: String
    /// The file's `stat` result, or nil if it does not exist yet.
    private let status: stat?

    init(_ path: String) throws(PasswdFailure) {
        let real = HostEnvironment().identity(of: path)
        self.path = real
        do throws(FileReadError) {
            let file = try FileContents(path: real, maxSize: Self.maxFileSize, isRegular: true)
            bytes = file.bytes
            status = file.status
        } catch {
            guard error.isMissing else { throw PasswdFailure("\(path): cannot be read: \(error.text)") }
            bytes = []
            status = nil
        }
        guard bytes.count <= Self.maxFileSize else {
            throw PasswdFailure("\(path): exceeds the 1 MiB limit for password files")
        }
    }

    /// Replaces the file's content, preserving its owner and mode.
    func replace(with content: [UInt8]) throws(PasswdFailure) {
        let other = "\(path).new"
        unlink(other)
        let descriptor = open(other, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw Self.writeError(other) }
        defer { close(descriptor) }
        if let status {
            // Preserve the file's owner. This may fail for a non-root user, which is harmless.
            _ = fchown(descriptor, status.st_uid, status.st_gid)
            _ = fchmod(descriptor, status.st_mode & 0o7777)
        } else {
            if geteuid() == 0, let group = getgrnam(Self.serviceGroup) {
                _ = fchown(descriptor, 0, group.pointee.gr_gid)
            }
            _ = fchmod(descriptor, 0o640)
        }
        guard write(descriptor, content, content.count) == content.count, fsync(descriptor) == 0,
            rename(other, path) == 0
        else {
            let failure = Self.writeError(path)
            unlink(other)
            throw failure
        }
    }

    private static func writeError(_ path: String) -> PasswdFailure {
        PasswdFailure("\(path): cannot be written: \(String(cString: strerror(errno)))")
    }
}
