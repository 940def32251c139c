import ArgumentParser
import Control
import Terminal

/// `apus members`: the cluster as a running node sees it.
struct MembersCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "members",
        abstract: "Show the members of a running node's cluster.",
        subcommands: [Forget.self]
    )

    /// The timeout for `apus members --check`, which takes several seconds because members wait for each other.
    private static let connectivityCheckTimeout = Duration.seconds(30)

    @OptionGroup var admin: AdminAddressOption

    @Flag(help: "Check UDP and TCP connectivity between all members; exit with 1 on failure.")
    var check = false

    @Flag(help: "Print the response as JSON.")
    var json = false

    func run() throws {
        if check { return try checkConnectivity() }
        if json {
            Console.write(String(decoding: try admin.withClient { try $0.get("/v1/members") }, as: UTF8.self))
        } else {
            let members: [MemberReport] = try admin.withClient { try $0.members() }
            Console.print(lines: ReportFormatter.members(members))
            let count: Int = Set(members.compactMap(\.configuration)).count
            if count > 1 { Console.printError("apus: members run \(count) different configurations; see apus diff") }
            let cluster = try admin.withClient { try $0.status() }.cluster
            warn(of: (cluster?.missingSeeds ?? []) + (cluster?.partlyUnreachableMembers ?? []))
        }
    }

    private func checkConnectivity() throws {
        let (bytes, report) = try admin.withClient(timeout: Self.connectivityCheckTimeout) {
            try $0.checkConnectivity()
        }
        if json {
            Console.write(String(decoding: bytes, as: UTF8.self))
        } else {
            Console.print(lines: ReportFormatter.connectivity(report))
        }
        let status = try admin.withClient { try $0.status() }
        // The connectivity check has already reported unreachable members, so warn only about missing seed nodes.
        let missing = status.cluster?.missingSeeds ?? []
        warn(of: missing)
        guard report.isHealthy, missing.isEmpty else { throw ExitStatus.failed }
        guard status.cluster?.isCutOffFromRemoteSeeds == true else { return }
        Console.printError("apus: \(status.name) is alone: no member in cluster.join responds; see its log")
        throw ExitStatus.failed
    }

    private func warn(of problems: [ClusterStatus.PeerProblem]) {
        for problem in problems { Console.printError("apus: \(problem.name) \(problem.message)") }
    }

    /// `apus members forget`: removes a permanently gone member.
    struct Forget: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "forget",
            abstract: "Remove a dead or departed member from every node's member list.",
            discussion: "Nodes stop trying to reach the member. It rejoins if it restarts with the same name."
        )

        @OptionGroup var admin: AdminAddressOption

        @Argument(help: "The member's name.")
        var name: String

        func validate() throws {
            if name.isEmpty { throw ValidationError("the member's name is empty") }
        }

        func run() throws {
            try admin.withClient { try $0.forgetMember(name) }
            Console.print("\(name): forgotten")
        }
    }
}
