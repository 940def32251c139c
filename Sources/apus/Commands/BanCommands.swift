import ArgumentParser
import Base
import Control
import Terminal

/// `apus ban`: all nodes refuse a client, or limit it.
struct BanCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "ban",
        abstract: "Refuse a client on every node, or limit it."
    )

    @OptionGroup var admin: AdminOption

    @Argument(help: "Addresses or networks; an address of IPv6 stands for its /64.")
    var clients: [String]

    @Option(name: .customLong("for"), help: "For how long, such as 30m. Default: 1h.")
    var duration: DurationArgument?

    @Option(help: "Let so many requests a minute through, over all nodes.")
    var limit: Int?

    @Option(help: "Why; apus bans shows it.")
    var reason = ""

    func run() throws {
        for client in clients {
            var order = BanOrder(client: client, duration: duration?.duration ?? .seconds(3_600))
            (order.limit, order.reason) = (limit, reason)
            let report = try admin.ask { try $0.send(order) }
            for ban in report.bans {
                let change = ban.limit.map { "limited to \($0) requests a minute" } ?? "banned"
                Console.print(
                    "\(ban.client): \(change) for \(ReportText.uptime(seconds: (ban.until - ban.since).rounded()))"
                )
            }
            report.warnUnlessKept()
        }
    }
}

/// `apus unban`: takes a ban or a limit back.
struct UnbanCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "unban",
        abstract: "Take a ban or a limit back, on every node."
    )

    @OptionGroup var admin: AdminOption

    @Argument(help: "Addresses, networks or keys, as apus bans shows them.")
    var clients: [String]

    func run() throws {
        for client in clients {
            let report = try admin.ask { try $0.send(BanOrder(client: client, duration: nil)) }
            let others = report.bans.map(\.client) + report.lists.map(\.name)
            Console.print(PlainText.of("\(client): taken back" + others.map { "; \($0) still holds for it" }.joined()))
            report.warnUnlessKept()
        }
    }
}

/// `apus bans`: who is refused, and why.
struct BansCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "bans",
        abstract: "Show who is banned, why, and until when."
    )

    @OptionGroup var admin: AdminOption

    @Argument(help: "Show only what holds for this address, network or key.")
    var client: String?

    @Option(help: "Show so many of the newest, up to 50000.")
    var most = 100

    @Flag(help: "Print the node's answer as JSON.")
    var json = false

    func run() throws {
        let path = AdminClient.bansPath(client: client, most: most)
        guard !json else { return Console.write(String(decoding: try admin.ask { try $0.get(path) }, as: UTF8.self)) }
        let report = try admin.ask { try $0.read(BansDocument.self, at: path) }
        for line in ReportText.bans(report, now: Double(WallClock.milliseconds) / 1_000) { Console.print(line) }
    }
}

extension BansDocument {
    fileprivate func warnUnlessKept() {
        if let notKept { Console.printError("apus: warning: it is not on this node's disk: \(PlainText.of(notKept))") }
    }
}
