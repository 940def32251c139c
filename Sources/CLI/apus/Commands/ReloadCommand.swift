import ApusConfiguration
import ArgumentParser
import Base
import Control
import Glibc
import Terminal

/// `apus reload`: makes the instances of this host, or one node, reload the configuration file.
struct ReloadCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "reload",
        abstract: "Reload the configuration file in all instances of this host."
    )

    /// The timeout for a reload, which is long because the node resolves the hostnames of new backends.
    private static let timeout = Duration.seconds(60)

    @OptionGroup var admin: AdminAddressOption

    @Option(help: "Reload only the instance with this number; an alternative to --admin.")
    var instance: Int?

    @Option(help: "Send SIGHUP to this process ID if the admin API is unreachable; errors then go to its log.")
    var pid: Int32?

    func validate() throws {
        try RunCommand.validateInstanceNumber(instance)
        if let pid, pid < 2 { throw ValidationError("--pid must be a process ID, got \(pid)") }
        if admin.given != nil, instance != nil {
            throw ValidationError("--admin and --instance are mutually exclusive")
        }
    }

    func run() throws { try self.reload(LocalInstanceFinder()) }

    func reload(_ finder: LocalInstanceFinder) throws {
        let targets: [LocalInstanceFinder.Instance] = self.targets(finder)
        var report: HostReloadReport = HostReloadReport(instanceCount: targets.count)
        for target in targets {
            let client: AdminClient = try admin.client(at: target.endpoint, timeout: Self.timeout)
            let result: Result<AdminClient.ReloadResponse, AdminClientError> = Result { () throws(AdminClientError) in
                try client.reload()
            }
            if case .failure(.unreachable) = result, let pid, kill(pid, SIGHUP) == 0 { return }
            Self.print(report.add(result, instance: target.number))
        }
        Self.print(report.summary)
        if let failure = report.failure { throw failure }
    }

    /// Returns all running instances, unless an option names one node.
    private func targets(_ finder: LocalInstanceFinder) -> [LocalInstanceFinder.Instance] {
        if admin.given != nil { return [LocalInstanceFinder.Instance(number: 1, endpoint: admin.endpoint)] }
        guard let instance else { return finder.running(limit: pid == nil ? .max : 1) }
        // With `--pid`, as in the systemd unit, a signal reaches a node on a port without needing its token.
        let found: Endpoint? = pid == nil ? finder.running().first { $0.number == instance }?.endpoint : nil
        return [LocalInstanceFinder.Instance(number: instance, endpoint: found ?? finder.socket(ofInstance: instance))]
    }

    private static func print(_ lines: [HostReloadReport.Line]) {
        for line in lines {
            switch line {
            case .output(let text): Console.print(text)
            case .error(let text): Console.printError(text)
            }
        }
    }
}
