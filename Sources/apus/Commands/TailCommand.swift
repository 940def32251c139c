import ArgumentParser
import Base
import Control
import Glibc
import Statistics
import Terminal

/// `apus tail`: the requests of all nodes, as they end.
struct TailCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "tail",
        abstract: "Show the requests of all nodes as they end."
    )

    private static let pause: useconds_t = 500_000

    @OptionGroup var admin: AdminOption

    @Option(help: "Only those for this pool.")
    var pool: String?

    @Option(help: "Only those with this status, such as 404, 5xx or 400-599.")
    var status: String?

    @Option(help: "Only those whose path begins so.")
    var path: String?

    @Option(help: "Only those of this address or network.")
    var client: String?

    @Option(help: "Only those that took this long, such as 250ms.")
    var slower: String?

    @Option(help: "End by itself after this many seconds.")
    var seconds: Int?

    @Flag(help: "Print each request as a line of JSON.")
    var json = false

    func validate() throws {
        if let seconds, !(1...86_400).contains(seconds) {
            throw ValidationError("--seconds must be 1 to 86400, got \(seconds)")
        }
    }

    func run() throws {
        let question = AdminClient.requestsPath([
            "watch": "\(UInt64.random(in: 1 ... .max))", "pool": pool, "status": status, "path": path, "client": client,
            "slower": slower,
        ])
        let end = seconds.map { ContinuousClock.now + .seconds($0) }
        var missing: [String] = []
        while true {
            let sample = try admin.ask { try $0.read(RequestSample.self, at: question) }
            for request in sample.requests {
                let line = json ? String(ReportText.json(of: request).dropLast()) : ReportText.line(of: request)
                guard Console.deliver(line) else { return }
            }
            if sample.matched > sample.requests.count {
                Console.printError("apus: sampled: \(sample.requests.count) of \(sample.matched) requests shown")
            }
            if sample.missing != missing, !sample.missing.isEmpty {
                let names = PlainText.of(sample.missing.joined(separator: ", "))
                Console.printError(
                    "apus: without the requests of \(names): silent, of an earlier release, or without a key"
                )
            }
            missing = sample.missing
            guard end.map({ .now < $0 }) ?? true else { return }
            usleep(Self.pause)
        }
    }
}
