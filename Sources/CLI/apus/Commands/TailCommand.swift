import ArgumentParser
import Base
import Control
import Glibc
import Statistics
import Terminal

/// `apus tail`: streams completed requests from all nodes.
struct TailCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "tail",
        abstract: "Stream completed requests from all nodes."
    )

    private static let pollIntervalMicroseconds: useconds_t = 500_000

    @OptionGroup var admin: AdminAddressOption

    @Option(help: "Filter by pool.")
    var pool: String?

    @Option(help: "Filter by status, such as 404, 5xx or 400-599.")
    var status: String?

    @Option(help: "Filter by path prefix.")
    var path: String?

    @Option(help: "Filter by client address or network.")
    var client: String?

    @Option(help: "Show only requests that took at least this long, such as 250ms.")
    var slower: String?

    @Option(help: "Exit after this many seconds.")
    var seconds: Int?

    @Flag(help: "Print each request as a line of JSON.")
    var json = false

    func validate() throws {
        if let seconds, !(1...86_400).contains(seconds) {
            throw ValidationError("--seconds must be 1 to 86400, got \(seconds)")
        }
    }

    func run() throws {
        let requestPath = AdminClient.requestsEndpointPath(query: [
            "watch": "\(UInt64.random(in: 1 ... .max))", "pool": pool, "status": status, "path": path, "client": client,
            "slower": slower,
        ])
        let end = seconds.map { ContinuousClock.now + .seconds($0) }
        var missing: [String] = []
        while true {
            let sample = try admin.withClient { try $0.read(SampledRequestBatch.self, at: requestPath) }
            for request in sample.requests {
                let line =
                    json
                    ? String(ReportFormatter.tailJSONLine(of: request).dropLast())
                    : ReportFormatter.tailLine(of: request)
                guard Console.tryPrintUnescaped(line) else { return }
            }
            if sample.matchedCount > sample.requests.count {
                Console.printError("apus: sampled: \(sample.requests.count) of \(sample.matchedCount) requests shown")
            }
            if sample.missingMembers != missing, !sample.missingMembers.isEmpty {
                let names = TextSanitizer.sanitize(sample.missingMembers.joined(separator: ", "))
                Console.printError(
                    "apus: missing requests from \(names): these nodes are unresponsive or have no cluster key"
                )
            }
            missing = sample.missingMembers
            guard end.map({ .now < $0 }) ?? true else { return }
            usleep(Self.pollIntervalMicroseconds)
        }
    }
}
