import Health
import Testing

@Suite struct BackendOverloadDetectorTests {
    /// Reports failed requests, and returns how many checks time out until the backend gets requests again.
    private func backoff(afterFailures count: Int, _ detector: inout BackendOverloadDetector) -> Int {
        detector.healthCheckEnded(timedOutIn: .response, failedRequests: count)
        var checks = 0
        while !detector.isOverloaded, checks < 100 {
            detector.healthCheckEnded(timedOutIn: .response, failedRequests: 0)
            checks += 1
        }
        return checks
    }

    @Test("a backend with slow checks is retried after a backoff that doubles until a request succeeds")
    func backoffDoubles() {
        var detector = BackendOverloadDetector()
        for _ in 0..<2 {
            detector.requestSucceeded()
            let backoffs = [0, 4, 1, 0, 1, 1, 1, 1].map { backoff(afterFailures: $0, &detector) }
            #expect(backoffs == [0, 0, 2, 0, 4, 8, 16, 16])
        }
    }

    @Test("a backend that accepts no connections is not retried")
    func unreachable() {
        var detector = BackendOverloadDetector()
        detector.requestSucceeded()
        detector.healthCheckEnded(timedOutIn: nil, failedRequests: 0)
        for check in 0..<40 {
            detector.healthCheckEnded(timedOutIn: .connect, failedRequests: check == 0 ? 5 : 0)
            #expect(!detector.isOverloaded)
        }
    }
}
