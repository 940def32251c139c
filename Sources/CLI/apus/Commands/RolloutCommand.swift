import ApusConfiguration
import ArgumentParser
import Base
import ConfigurationReader
import Control
import Glibc
import Node
import Rollouts
import Terminal

/// `apus rollout`: distributes a shared configuration to all hosts.
struct RolloutCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "rollout",
        abstract: "Roll out a configuration to all hosts, starting with a canary.",
        subcommands: [Start.self, List.self, Show.self, Diff.self, Rollback.self],
        defaultSubcommand: Start.self
    )

    /// The timeout for requests that wait on other members or transfer large files.
    fileprivate static let adminRequestTimeout = Duration.seconds(60)

    /// `apus rollout start`, the default subcommand.
    struct Start: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "start",
            abstract: "Validate a file on all nodes, apply it to a canary host, then to the rest."
        )

        @OptionGroup var admin: AdminAddressOption

        @Argument(help: "The configuration file to roll out.", completion: .file(extensions: ["yaml"]))
        var file: String

        @Option(help: "How long to observe the canary host; 0s skips this.")
        var watch = "1m"

        @Option(help: "The minimum number of requests that the canary must receive.")
        var requests = 500

        @Flag(
            help:
                "Do not roll back if the canary sends more redirects, local responses or rejections, or gets less traffic."
        )
        var allowResponseChange = false

        @Option(help: ArgumentHelp("Leave out a host, as if it were offline. Repeatable.", valueName: "host"))
        var without: [String] = []

        @Option(help: "A description of the change, shown by apus rollout list.")
        var note = ""

        func run() throws {
            let (options, bundle) = (
                try Rollout.Options(watch: watch, requests: requests, note: note),
                try ConfigurationBundle.loadOrExit(file)
            )
            let flags: Rollout.Flags = allowResponseChange ? .allowsResponseChange : []
            let report = try admin.withClient(timeout: adminRequestTimeout) {
                try $0.rollOut(.bundle($0.upload(bundle), flags, omittedHosts: Set(without)), options)
            }
            let omission: RolloutOmission = RolloutOmission(hosts: Set(without))
            guard let result = try RolloutProgressPrinter(admin: admin, omission: omission).followRollout(from: report),
                result.rollout.state == "done",
                result.isServedByAllRespondingNodes, result.hasReachedAllHosts
            else { throw ExitStatus.failed }
        }
    }

    /// `apus rollout back`: aborts the running rollout, or rolls back to an earlier revision.
    struct Rollback: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "back",
            abstract: "Abort the running rollout, or roll back to an earlier revision."
        )

        @OptionGroup var admin: AdminAddressOption

        @Argument(help: "The revision to restore. Default: the last good revision with different content.")
        var number: Int?

        @Option(help: "The reason for the rollback, shown by apus rollout list.")
        var note = ""

        func run() throws {
            let options = try Rollout.Options(watch: "0s", requests: 0, note: note)
            let report = try admin.withClient(timeout: adminRequestTimeout) {
                try $0.rollOut(.rollback(number), options)
            }
            let progress = RolloutProgressPrinter(admin: admin)
            guard report.wasAlreadyRolledBack != true else { return progress.printAlreadyRolledBack(report) }
            let hasAborted =
                report.rollouts.first { $0.id == report.affectedRolloutID }?.reasons?.first?.hasPrefix(
                    Rollout.abortReasonPrefix
                )
                == true
            guard let result = try progress.followRollout(from: report), result.rollout.state == "done" || hasAborted,
                result.isServedByAllRespondingNodes
            else {
                throw ExitStatus.failed
            }
        }
    }

    /// `apus rollout list`.
    struct List: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "list",
            abstract: "List recent rollouts and the revision that each node serves."
        )

        @OptionGroup var admin: AdminAddressOption

        @Flag(help: "Print the response as JSON.")
        var json = false

        func run() throws {
            let path = AdminClient.rolloutsPath
            guard !json else {
                return Console.write(String(decoding: try admin.withClient { try $0.get(path) }, as: UTF8.self))
            }
            let report = try admin.withClient { try $0.read(RolloutsDocument.self, at: path) }
            for line in ReportFormatter.rolloutLines(report, now: Double(WallClock.unixMilliseconds) / 1_000) {
                Console.print(line)
            }
        }
    }

    /// `apus rollout show`: prints a rolled-out configuration.
    struct Show: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "show",
            abstract: "Print a configuration that was rolled out."
        )

        @OptionGroup var admin: AdminAddressOption

        @Argument(help: "The revision to print. Default: the current revision.")
        var number: Int?

        @Option(help: "Print this bundled file instead of the main file.")
        var file: String?

        func run() throws {
            let files = try admin.withClient(timeout: adminRequestTimeout) { try $0.downloadBundle(revision: number) }
                .files
            guard let shown = files.first(where: { file == nil || $0.path == file }) else {
                Console.printError(
                    TextSanitizer.sanitize(
                        "apus: no such file; the revision has \(files.map(\.path).joined(separator: ", "))"
                    )
                )
                throw ExitStatus.failed
            }
            let text = String(decoding: shown.bytes, as: UTF8.self)
            Console.write(
                Console.isTerminal
                    ? text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline).map {
                        TextSanitizer.sanitize(String($0))
                    }
                    .joined(separator: "\n") : text
            )
            if file == nil, files.count > 1 {
                Console.printError(
                    TextSanitizer.sanitize(
                        "apus: other bundled files: \(files.dropFirst().map(\.path).joined(separator: ", "))"
                    )
                )
            }
        }
    }

    /// `apus rollout diff`: compares two configuration revisions or files.
    struct Diff: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "diff",
            abstract: "Show how two configurations differ."
        )

        @OptionGroup var admin: AdminAddressOption

        @Argument(
            help:
                "Up to two revisions or files. With one, compare it with the current revision; with none, show the last change."
        )
        var versions: [String] = []

        func validate() throws {
            if versions.count > 2 { throw ValidationError("expected at most two arguments, got \(versions.count)") }
        }

        func run() throws {
            var names = versions
            if names.count < 2 {
                let report = try admin.withClient { try $0.read(RolloutsDocument.self, at: AdminClient.rolloutsPath) }
                let base = report.rollouts.first { $0.revisionNumber == report.stableRevision }?.baseRevision
                names =
                    (names.isEmpty ? [base, report.stableRevision] : [report.stableRevision]).map { "\($0 ?? 0)" }
                    + names
            }
            let both = try names.map { name -> [ConfigurationBundle.File] in
                guard let number = Int(name) else { return try ConfigurationBundle.loadOrExit(name).files }
                return number == 0
                    ? []
                    : try admin.withClient(timeout: adminRequestTimeout) { try $0.downloadBundle(revision: number) }
                        .files
            }
            // Pair the files of the two revisions by path. Leave out the first of each, the main configuration files,
            // which are compared even if their names differ.
            let paths = Set(both.flatMap { $0.dropFirst().map(\.path) }).sorted()
            for pair in [both.map(\.first)]
                + paths.map({ path in both.map { $0.dropFirst().first { $0.path == path } } })
            {
                let hunks = UnifiedDiff.hunkLines(from: pair[0]?.bytes ?? [], to: pair[1]?.bytes ?? [])
                let titles = [("---", 0), ("+++", 1)].map { "\($0) \(pair[$1]?.path ?? "/dev/null") (\(names[$1]))" }
                for line in hunks.isEmpty ? [] : titles + hunks {
                    Console.print(Console.isTerminal ? TextSanitizer.sanitize(line) : line)
                }
            }
        }
    }
}

extension ConfigurationBundle {
    /// Bundles a file and its dependencies, or prints the error and exits with 1.
    fileprivate static func loadOrExit(_ path: String) throws -> Self {
        do throws(RolloutSource.Failure) {
            return try Self(path: path, in: HostConfigurationEnvironment(maxFileSize: limits.size))
        } catch {
            Console.printError(TextSanitizer.sanitize("apus: \(error.message)"))
            throw ExitStatus.failed
        }
    }
}

extension Rollout.Options {
    /// Creates rollout options attributed to the current user.
    fileprivate init(watch: String, requests: Int, note: String) throws {
        guard let time = Duration(configurationText: watch), time <= .seconds(3_600) else {
            throw ValidationError("--watch must be a duration such as 30s, up to 1h, got \(watch)")
        }
        self.init()
        (self.observationMilliseconds, self.minCanaryRequests, self.note) = (
            time.nanoseconds / 1_000_000, requests, note
        )
        let variables: [String] = ["SUDO_USER", "GITHUB_ACTOR", "GITLAB_USER_LOGIN", "USER"]
        let names = variables.compactMap { HostConfigurationEnvironment().environmentVariable($0) }
        author = names.first ?? getpwuid(getuid()).map { String(cString: $0.pointee.pw_name) } ?? "user \(getuid())"
    }
}
