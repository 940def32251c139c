import ArgumentParser
import Base
import Control
import Terminal

/// How long to wait for the node, which responds only after the members have confirmed the change or timed out.
private let banChangeTimeout: Duration = .seconds(30)

/// `apus ban`: bans or rate-limits clients on every node.
struct BanCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "ban",
        abstract: "Ban or rate-limit a client on every node."
    )

    @OptionGroup var admin: AdminAddressOption

    @Argument(help: "Client IP addresses or CIDR networks; an IPv6 address covers its /64.")
    var clients: [String]

    @Option(name: .customLong("for"), help: "How long the ban lasts, such as 30m. Default: 1h.")
    var duration: DurationArgument?

    @Option(help: "Allow this many requests per minute across all nodes instead of banning.")
    var limit: Int?

    @Option(help: "The reason for the ban, shown by apus bans.")
    var reason = ""

    func run() throws {
        for client in clients {
            var request = BanRequest(client: client, duration: duration?.duration ?? .seconds(3_600))
            (request.requestsPerMinute, request.reason) = (limit, reason)
            let report = try admin.withClient(timeout: banChangeTimeout) { try $0.send(request) }
            for ban in report.bans {
                let change = ban.requestsPerMinute.map { "limited to \($0) requests a minute" } ?? "banned"
                Console.print(
                    "\(ban.client): \(change) for \(ReportFormatter.formatDuration(seconds: (ban.expiresAt - ban.startedAt).rounded()))"
                )
            }
            report.printWarnings(admin)
        }
    }
}

/// `apus unban`: removes bans and rate limits on every node.
struct UnbanCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "unban",
        abstract: "Remove a ban or rate limit on every node."
    )

    @OptionGroup var admin: AdminAddressOption

    @Argument(help: "The clients to unban: IP addresses, networks or key hashes, as apus bans shows them.")
    var clients: [String]

    func run() throws {
        for client in clients {
            let report = try admin.withClient(timeout: banChangeTimeout) {
                try $0.send(BanRequest(client: client, duration: nil))
            }
            let others = report.bans.map(\.client) + report.blocklists.map(\.name)
            Console.print(
                TextSanitizer.sanitize("\(client): unbanned" + others.map { "; \($0) still applies" }.joined())
            )
            report.printWarnings(admin)
        }
    }
}

/// `apus bans`: lists the active bans.
struct BansCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "bans",
        abstract: "List active bans with their reason and expiry."
    )

    @OptionGroup var admin: AdminAddressOption

    @Argument(help: "Show only the bans that match this address, network or key.")
    var client: String?

    @Option(help: "The number of bans to show, newest first, up to 50000.")
    var most = 100

    @Flag(help: "Print the response as JSON.")
    var json = false

    func run() throws {
        let path = AdminClient.bansPath(client: client, maxCount: most)
        guard !json else {
            return Console.write(String(decoding: try admin.withClient { try $0.get(path) }, as: UTF8.self))
        }
        let report = try admin.withClient { try $0.read(BansDocument.self, at: path) }
        for line in ReportFormatter.banTableLines(report, now: Double(WallClock.unixMilliseconds) / 1_000) {
            Console.print(line)
        }
    }
}

extension BansDocument {
    fileprivate func printWarnings(_ admin: AdminAddressOption) {
        if let persistenceError {
            Console.printError("apus: warning: change not saved to disk: \(TextSanitizer.sanitize(persistenceError))")
        }
        for line in propagation.warnings { Console.printError("apus: warning: \(TextSanitizer.sanitize(line))") }
        // The admin API response omits the unreachable members if the node has never joined its cluster, so query
        // them separately.
        if propagation.unreachableMembers == nil { admin.warnOfUnreachableMembers() }
    }
}
