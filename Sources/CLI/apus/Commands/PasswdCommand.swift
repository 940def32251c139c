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
        do throws(PasswdCommandError) {
            guard !delete else {
                try write(hash: nil)
                return
            }
            let random = (0..<PasswordHash.saltSize).map { _ in UInt8.random(in: .min ... .max) }
            guard let hash = PasswordHash.makeBcrypt(try PasswordPrompt.read(), cost: cost, salt: random) else {
                throw PasswdCommandError("the system's libcrypt does not support bcrypt")
            }
            if file == nil {
                guard Console.tryPrintUnescaped("\(user):\(hash.encodedHash)") else {
                    throw PasswdCommandError("cannot write: \(String(cString: strerror(errno)))")
                }
            } else {
                try write(hash: hash)
            }
        } catch {
            Console.printError("apus: \(error.message)")
            throw ExitStatus.failed
        }
    }

    private func write(hash: PasswordHash?) throws(PasswdCommandError) {
        guard let file else { return }
        let users = try EditablePasswordFile(file)
        guard let text = TextFile(users.bytes) else { throw PasswdCommandError("\(file): \(TextFile.encodingError)") }
        guard let changed = PasswordFileEditor.updating(text, user: user, hash: hash) else {
            throw PasswdCommandError("\(file): has no user \(user)")
        }
        try users.replace(with: changed)
    }
}

/// An error of `apus passwd`.
struct PasswdCommandError: Error {
    let message: String

    init(_ message: String) { self.message = message }
}

/// Asks for a new password.
enum PasswordPrompt {
    /// Prompts twice without echo on a terminal, and otherwise reads one line.
    static func read() throws(PasswdCommandError) -> [UInt8] {
        guard isatty(STDIN_FILENO) == 1 else { return try validatedPassword(readLine(strippingNewline: true)) }
        let first = try prompt("New password: ")
        guard try prompt("Retype password: ") == first else {
            throw PasswdCommandError("passwords differ; nothing was changed")
        }
        return first
    }

    private static func prompt(_ label: String) throws(PasswdCommandError) -> [UInt8] {
        var before = termios()
        guard tcgetattr(STDIN_FILENO, &before) == 0 else { throw PasswdCommandError("cannot read terminal settings") }
        var noEcho = before
        noEcho.c_lflag &= ~tcflag_t(ECHO)
        tcsetattr(STDIN_FILENO, TCSAFLUSH, &noEcho)
        defer { tcsetattr(STDIN_FILENO, TCSAFLUSH, &before) }
        _ = label.withCString { Glibc.write(STDERR_FILENO, $0, strlen($0)) }
        let line = readLine(strippingNewline: true)
        Console.printError("")
        return try validatedPassword(line)
    }

    private static func validatedPassword(_ line: String?) throws(PasswdCommandError) -> [UInt8] {
        let password = Array((line ?? "").utf8)
        guard !password.isEmpty else { throw PasswdCommandError("a password cannot be empty") }
        guard password.count <= 72 else {
            throw PasswdCommandError("the password exceeds bcrypt's limit of 72 bytes")
        }
        return password
    }
}

/// A password file, which is replaced atomically so that readers never see a partial write.
struct EditablePasswordFile {
    private static let maxFileSize = 1 << 20
    /// The Unix group of the Apus systemd service, which must be able to read the password file.
    private static let serviceGroup = "apus"

    let bytes: [UInt8]
    private let path: String
    /// The file's `stat` result, or nil if it does not exist yet.
    private let fileStatus: stat?

    init(_ path: String) throws(PasswdCommandError) {
        let real = HostConfigurationEnvironment().canonicalPath(of: path)
        self.path = real
        do throws(FileReadError) {
            let file = try FileContents(path: real, maxSize: Self.maxFileSize, requiresRegularFile: true)
            bytes = file.bytes
            fileStatus = file.fileStatus
        } catch {
            guard error.isMissing else { throw PasswdCommandError("\(path): cannot be read: \(error.reason)") }
            bytes = []
            fileStatus = nil
        }
        guard bytes.count <= Self.maxFileSize else {
            throw PasswdCommandError("\(path): exceeds the 1 MiB limit for password files")
        }
    }

    /// Replaces the file's content, preserving its owner and mode.
    func replace(with content: [UInt8]) throws(PasswdCommandError) {
        let other = "\(path).new"
        unlink(other)
        let descriptor = open(other, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw Self.cannotWriteError(forFile: other) }
        defer { close(descriptor) }
        if let fileStatus {
            // Preserve the file's owner. This may fail for a non-root user, which is harmless.
            _ = fchown(descriptor, fileStatus.st_uid, fileStatus.st_gid)
            _ = fchmod(descriptor, fileStatus.st_mode & 0o7777)
        } else {
            if geteuid() == 0, let group = getgrnam(Self.serviceGroup) {
                _ = fchown(descriptor, 0, group.pointee.gr_gid)
            }
            _ = fchmod(descriptor, 0o640)
        }
        guard write(descriptor, content, content.count) == content.count, fsync(descriptor) == 0,
            rename(other, path) == 0
        else {
            let failure = Self.cannotWriteError(forFile: path)
            unlink(other)
            throw failure
        }
    }

    private static func cannotWriteError(forFile path: String) -> PasswdCommandError {
        PasswdCommandError("\(path): cannot be written: \(String(cString: strerror(errno)))")
    }
}
