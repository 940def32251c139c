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

    @Flag(help: "Exit with 1 if the cluster has a problem.")
    var check: Bool = false

    @Flag(help: "Print the status and the problems as JSON.")
    var json = false

    func run() throws {
        let problems: [ClusterProblem]?
        if json {
            let body: [UInt8] = try admin.withClient { try $0.get("/v1/status") }
            problems = fetchProblems()
            let document: [UInt8] = problems.map { ReportFormatter.statusJSON(body, adding: $0) } ?? body
            Console.write(String(decoding: document, as: UTF8.self))
        } else {
            let (status, members) = try admin.withClient { (try $0.status(), try? $0.members()) }
            problems = fetchProblems()
            Console.print(lines: ReportFormatter.problems(problems ?? []))
            Console.print(lines: ReportFormatter.status(status, members: members ?? []))
        }
        if check, problems?.isEmpty != true { throw ExitStatus.failed }
    }

    /// Returns the cluster's problems, or prints the error and returns nil.
    private func fetchProblems() -> [ClusterProblem]? {
        do {
            return try admin.client().problems()
        } catch {
            Console.printError("apus: cannot list problems: \(error)")
            return nil
        }
    }
}
