import ArgumentParser
import Control

/// Turns the results of reloading a host's instances into the output and exit status of `apus reload`.
struct HostReloadReport {
    enum Line: Equatable {
        case output(String)
        case error(String)
    }

    private let instanceCount: Int
    private var reloadedCount: Int = 0
    private var stoppingCount: Int = 0
    /// Instances read the same file, so they usually report the same errors.
    private var printedReasons: Set<String> = []
    /// The exit status of the most specific failure, or nil if there is none.
    private(set) var failure: ExitCode?

    init(instanceCount: Int) { self.instanceCount = instanceCount }

    /// Records an instance's result, and returns the lines that describe it.
    mutating func add(_ result: Result<AdminClient.ReloadResponse, AdminClientError>, instance: Int) -> [Line] {
        switch result {
        case .success(.applied(let status)):
            self.reloadedCount += 1
            return [.output("\(status.name): reloaded")]
        case .success(.rejected(let reasons)):
            self.failure = ExitStatus.badConfiguration
            let lines: [Line] = reasons.filter { !self.printedReasons.contains($0) }.map(Line.error)
            self.printedReasons.formUnion(reasons)
            guard self.instanceCount > 1 else { return lines }
            return lines + [.error("apus: instance \(instance) did not apply the configuration")]
        case .failure(.rejected(_, ReloadOutcome.shutdownReason)) where self.stoppingCount + 1 < self.instanceCount:
            self.stoppingCount += 1
            return [.output("instance \(instance) is shutting down, and reads the file when it starts again")]
        case .failure(let error):
            if case .unreachable = error, self.failure != ExitStatus.badConfiguration {
                self.failure = ExitStatus.unreachable
            }
            self.failure = self.failure ?? ExitStatus.failed
            return [.error(self.instanceCount > 1 ? "apus: instance \(instance): \(error)" : "apus: \(error)")]
        }
    }

    /// The last line, which a single instance does not need.
    var summary: [Line] {
        guard self.instanceCount > 1 else { return [] }
        let share: String = self.reloadedCount == self.instanceCount ? "all" : "\(self.reloadedCount) of"
        let text: String = "reloaded \(share) \(self.instanceCount) instances of this host"
        return [self.failure == nil ? .output(text) : .error("apus: \(text)")]
    }
}
