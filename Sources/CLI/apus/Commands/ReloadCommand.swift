import ArgumentParser
import Control
import Glibc
import Terminal

/// `apus reload`: makes a running node reload its configuration file.
struct ReloadCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "reload",
        abstract: "Reload a running node's configuration file atomically."
    )

    /// The timeout for a reload, which is long because the node resolves the hostnames of new backends.
    private static let timeout = Duration.seconds(60)

    @OptionGroup var admin: AdminAddressOption

    @Option(help: "The number N of the systemd instance apus@N to reload; an alternative to --admin.")
    var instance: Int?

    @Option(help: "Send SIGHUP to this process ID if the admin API is unreachable; errors then go to its log.")
    var pid: Int32?

    func validate() throws {
        if let instance, !(1...1_000).contains(instance) {
            throw ValidationError("--instance must be 1 to 1000, got \(instance)")
        }
        if let pid, pid < 2 { throw ValidationError("--pid must be a process ID, got \(pid)") }
        if admin.given != nil, instance != nil {
            throw ValidationError("--admin and --instance are mutually exclusive")
        }
    }

    func run() throws {
        let client = try admin.client(instance: instance, timeout: Self.timeout)
        let response: AdminClient.ReloadResponse
        do {
            response = try client.reload()
        } catch {
            if case .unreachable = error, let pid, kill(pid, SIGHUP) == 0 { return }
            Console.printError("apus: \(error)")
            if case .unreachable = error { throw ExitStatus.unreachable }
            throw ExitStatus.failed
        }
        switch response {
        case .applied(let status): Console.print("\(status.name): reloaded")
        case .rejected(let reasons):
            for reason in reasons { Console.printError(reason) }
            throw ExitStatus.badConfiguration
        }
    }
}
