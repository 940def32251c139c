import ArgumentParser
import Control
import Node

@main
struct Apus: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "apus",
        abstract: "A clustered load balancer.",
        version: BuildInfo.version,
        subcommands: [
            RunCommand.self, CheckCommand.self, ExplainCommand.self, StatusCommand.self, MembersCommand.self,
            PoolsCommand.self,
            DrainCommand.self, UndrainCommand.self, WeightCommand.self, BackendsCommand.self, OverridesCommand.self,
            CertificatesCommand.self, NodeCommand.self, ReloadCommand.self, DashboardCommand.self, TopCommand.self,
            RolloutCommand.self, TailCommand.self, BanCommand.self, UnbanCommand.self, BansCommand.self,
            KeygenCommand.self, PasswdCommand.self, ImportCommand.self, PreparePodCommand.self, DemoCommand.self,
            VersionCommand.self, DemoBackendCommand.self, DemoLoadCommand.self, DemoNodeCommand.self,
        ]
    )

    static func main() async {
        let written = Array(CommandLine.arguments.dropFirst())
        if written.first == RunCommand.configuration.commandName { StartupSignalRecorder.catchSignals() }
        await main(CheckCommand.translateNginxAndHAProxyFlags(in: written))
    }
}
