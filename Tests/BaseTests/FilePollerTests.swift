import Glibc
import TestSupport
import Testing

@testable import Base

@Suite struct FilePollerTests {
    /// Polls a recently written file once a second; each size stands for one version, and nil for a missing file.
    private func poll(_ poller: inout FilePoller, sizes: [Int?], isRecent: Bool = true) -> [FilePoller.Status] {
        let start = ContinuousClock.now
        return sizes.enumerated().map { second, size in
            var status = stat()
            status.st_size = size ?? 0
            let stamp = size == nil ? nil : FileChangeStamp(status)
            return poller.update(to: stamp, isRecentlyModified: isRecent, at: start + .seconds(second))
        }
    }

    @Test func the_initial_state_and_each_change_are_reported_once() throws {
        let directory = try TemporaryDirectory()
        var poller = FilePoller(path: directory.file("a"))
        var statuses = [poller.poll(), poller.poll()]
        close(creat(directory.file("a"), 0o600))
        statuses += [poller.poll(), poller.poll()]
        unlink(directory.file("a"))
        statuses.append(poller.poll())
        #expect(statuses == [.changed, .unchanged, .changed, .unchanged, .changed])
    }

    @Test func a_recent_change_waits_unless_the_file_is_new() {
        var poller = FilePoller(path: "", debounce: .whileRecentlyModified)
        let statuses = self.poll(&poller, sizes: [1, nil, 2, 3, 3]) + self.poll(&poller, sizes: [3], isRecent: false)
        #expect(statuses == [.changed, .changed, .changed, .pending, .pending, .changed])
    }

    @Test func each_write_restarts_the_quiet_period_up_to_the_maximum_delay() {
        var poller = FilePoller(path: "", debounce: .quietPeriod(.seconds(2), maxDelay: .seconds(4)))
        let settling = self.poll(&poller, sizes: [1, 2, 2, 2, 2])
        #expect(settling == [.pending, .pending, .pending, .changed, .unchanged])
        let growing = self.poll(&poller, sizes: [3, 4, 5, 6, 7])
        #expect(growing == [.pending, .pending, .pending, .pending, .changed])
    }
}
