import ArgumentParser
import Control
import Terminal

/// `apus diff`: the differences between the configurations that the members run.
struct DiffCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "diff",
        abstract: "Show how the members' configurations differ; exit with 1 if they do."
    )

    /// The node queries the members twice, and waits for those that hang.
    private static let timeout: Duration = .seconds(30)

    @OptionGroup var admin: AdminAddressOption

    @Flag(help: "Print the response as JSON.")
    var json: Bool = false

    func run() throws {
        let (bytes, report) = try admin.withClient(timeout: Self.timeout) { try $0.diff() }
        if json {
            Console.write(String(decoding: bytes, as: UTF8.self))
        } else {
            Console.print(lines: ReportFormatter.diff(report))
        }
        if report.configurations.count > 1 || !report.lostMembers.isEmpty { throw ExitStatus.failed }
    }
}
