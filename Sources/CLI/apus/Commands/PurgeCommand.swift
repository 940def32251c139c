import ArgumentParser
import Base
import Control
import Terminal

/// `apus purge`: removes cached responses on every node.
struct PurgeCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "purge",
        abstract: "Remove cached responses on every node.",
        discussion: "Exits with 1 and names the members that have not confirmed within three seconds."
    )

    @OptionGroup var admin: AdminAddressOption

    @Argument(help: ArgumentHelp("A public URL; it matches every scheme, port, query and variant.", valueName: "url"))
    var urls: [String] = []

    @Option(help: ArgumentHelp("Purge this URL and all paths below it. Can be repeated.", valueName: "url"))
    var prefix: [String] = []

    @Option(help: "Purge the responses with this tag in Cache-Groups, on all hosts. Can be repeated.")
    var tag: [String] = []

    @Flag(help: "Purge everything.")
    var all: Bool = false

    private var request: PurgeRequest { PurgeRequest(urls: urls, prefixes: prefix, tags: tag, all: all) }

    func validate() throws {
        do {
            try request.validate()
        } catch {
            throw ValidationError(error.message)
        }
    }

    func run() throws {
        let report: PurgeReport = try admin.withClient { try $0.purge(request) }
        for warning in request.warnings { Console.printError("apus: warning: \(warning)") }
        if let gone = report.presumedGone {
            Console.printError(
                TextSanitizer.sanitize("apus: warning: not purged, presumed gone: \(Self.describe(gone))")
            )
        }
        guard report.notReached.isEmpty else {
            throw ExitStatus.failure("purge not confirmed by \(Self.describe(report.notReached))")
        }
        Console.print("purged \(request.summary)")
    }

    private static func describe(_ names: [String]) -> String {
        let members: [UnreachableMembers.Member] = names.map {
            .init(name: $0 == PurgeReport.unknownMembers ? nil : $0)
        }
        return
            "\(members.map(\.displayName).joined(separator: ", ")). \(UnreachableMembers.recoveryAdvice(for: members))"
    }
}
