import ArgumentParser
import Control
import Terminal

/// `apus status`: the state of a running node.
struct StatusCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "status",
        abstract: "Show problems and a node's status."
    )

    @OptionGroup var admin: AdminAddressOption

    @Flag(help: "Print the response as JSON.")
    var json = false

    func run() throws {
        if json {
            Console.write(String(decoding: try admin.withClient { try $0.get("/v1/status") }, as: UTF8.self))
        } else {
            let (status, members) = try admin.withClient { (try $0.status(), try? $0.members()) }
            do {
                for line in ReportFormatter.problems(try admin.client().problems()) { Console.print(line) }
            } catch {
                Console.printError("apus: cannot list problems: \(error)")
            }
            for line in ReportFormatter.status(status, members: members ?? []) {
                Console.print(line)
            }
        }
    }
}
