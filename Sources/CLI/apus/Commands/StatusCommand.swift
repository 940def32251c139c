import ArgumentParser
import Control
import Terminal

/// `apus status`: the state of a running node.
struct StatusCommand: ParsableCommand {
    static let configuration = CommandConfiguration(commandName: "status", abstract: "Show a node's status.")

    @OptionGroup var admin: AdminAddressOption

    @Flag(help: "Print the response as JSON.")
    var json = false

    func run() throws {
        if json {
            Console.write(String(decoding: try admin.withClient { try $0.get("/v1/status") }, as: UTF8.self))
        } else {
            let (status, members) = try admin.withClient { (try $0.status(), try? $0.members()) }
            for line in ReportFormatter.status(status, members: members ?? []) {
                Console.print(line)
            }
        }
    }
}
