import Base
import ServiceLifecycle

/// Retries the failed saves of state that rarely changes, so that their problems end once the disk works again.
struct StateFileRetryService: Service {
    private static let interval: Duration = .seconds(5)

    let problems: StateFileProblems

    func run() async throws {
        await cancelWhenGracefulShutdown {
            while await Ticker.wait(every: Self.interval) { await self.problems.retry() }
        }
    }
}
