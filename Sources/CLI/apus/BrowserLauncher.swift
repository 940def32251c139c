import Base
import Glibc

/// Opens a link in the local user's browser.
final class BrowserLauncher {
    private static let openCommand = "xdg-open"
    /// A private directory for an HTML redirect file, which keeps the secret link out of the process list.
    private let redirectFileDirectory: PrivateTemporaryDirectory

    /// Opens a link, or returns nil if there is no desktop or no `xdg-open`.
    init?(opening link: String) {
        guard getenv("DISPLAY") != nil || getenv("WAYLAND_DISPLAY") != nil, let directory = PrivateTemporaryDirectory()
        else {
            return nil
        }
        self.redirectFileDirectory = directory
        let file = "\(self.redirectFileDirectory.path)/page.html"
        let text = "<!doctype html><meta http-equiv=\"refresh\" content=\"0;url=\(link)\">\n"
        let descriptor = open(file, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { return nil }
        defer { close(descriptor) }
        guard write(descriptor, text, text.utf8.count) == text.utf8.count, Self.spawnOpenCommand(file) else {
            return nil
        }
    }

    private static func spawnOpenCommand(_ file: String) -> Bool {
        var actions = posix_spawn_file_actions_t()
        posix_spawn_file_actions_init(&actions)
        defer { posix_spawn_file_actions_destroy(&actions) }
        for descriptor in [STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO] {
            posix_spawn_file_actions_addopen(&actions, descriptor, "/dev/null", O_RDWR, 0)
        }
        var arguments = [strdup(openCommand), strdup(file), nil]
        defer { for argument in arguments { free(argument) } }
        var process = pid_t()
        return posix_spawnp(&process, openCommand, &actions, nil, &arguments, environ) == 0
    }
}
