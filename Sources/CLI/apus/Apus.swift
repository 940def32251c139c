import ArgumentParser
import Base
import CCrash
import Control
import Node

@main
struct Apus: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "apus",
        abstract: "A clustered load balancer.",
        discussion: """
            To balance two backends:
              apus run --listen :8080 --to 127.0.0.1:8001 --to 127.0.0.1:8002

            To print shell completions, which the Debian package installs for you:
              apus --generate-completion-script bash|zsh|fish
            """,
        version: BuildInfo.version,
        subcommands: [
            RunCommand.self, DemoCommand.self, VersionCommand.self,
            // Internal commands, which the help omits.
            PreparePodCommand.self, DemoBackendCommand.self, DemoLoadCommand.self, DemoNodeCommand.self,
        ],
        groupedSubcommands: [
            CommandGroup(
                name: "Configuration",
                subcommands: [
                    CheckCommand.self, ExplainCommand.self, ReloadCommand.self, DiffCommand.self, RolloutCommand.self,
                    ImportCommand.self,
                ]
            ),
            CommandGroup(
                name: "Monitoring",
                subcommands: [
                    StatusCommand.self, PoolsCommand.self, MembersCommand.self, TopCommand.self, TailCommand.self,
                    DashboardCommand.self,
                ]
            ),
            CommandGroup(
                name: "Traffic",
                subcommands: [
                    DrainCommand.self, UndrainCommand.self, WeightCommand.self, BackendsCommand.self,
                    OverridesCommand.self, NodeCommand.self, PurgeCommand.self,
                ]
            ),
            CommandGroup(
                name: "Security",
                subcommands: [
                    CertificatesCommand.self, BanCommand.self, UnbanCommand.self, BansCommand.self, KeygenCommand.self,
                    PasswdCommand.self,
                ]
            ),
        ]
    )

    static func main() async {
        apus_report_crashes(awaitedThread)
        let written = Array(CommandLine.arguments.dropFirst())
        if written.first == RunCommand.configuration.commandName { StartupSignalRecorder.catchSignals() }
        let arguments: [String] = CheckCommand.translateNginxAndHAProxyFlags(in: written)
        if let hint = CommandHint.hint(for: arguments) { exit(withError: ValidationError(hint)) }
        await main(arguments)
    }
}

/// Runs in a signal handler on any thread; a closure in `main()` would belong to the main actor, and trap elsewhere.
private func awaitedThread() -> UInt { AwaitedThread.current }
