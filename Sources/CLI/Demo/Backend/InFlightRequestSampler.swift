import NIOCore
import Terminal

/// Samples a demo backend's in-flight count every 10 ms and prints reports.
///
/// Confined to its event loop.
final class InFlightRequestSampler {
    private static let samplesPerReport = 20

    private let simulator: DemoBackendSimulator
    private let loop: any EventLoop
    private var report = DemoBackendReport()

    init(_ simulator: DemoBackendSimulator, loop: any EventLoop) {
        self.simulator = simulator
        self.loop = loop
    }

    /// Samples the backend's in-flight count periodically until the event loop shuts down.
    func start() {
        let next =
            UInt64(DemoBackendReport.sampleIndex(at: .now()) + 1)
            * UInt64(DemoBackendReport.samplingInterval.nanoseconds)
        loop.assumeIsolated().scheduleTask(deadline: .uptimeNanoseconds(next)) {
            self.sampleInFlightCount()
            self.start()
        }
    }

    private func sampleInFlightCount() {
        report.inFlightSamples.append(
            .init(tick: DemoBackendReport.sampleIndex(at: .now()), inFlight: simulator.inFlightRequestCount)
        )
        guard report.inFlightSamples.count >= Self.samplesPerReport else { return }
        report.requestCount = simulator.requestCount
        report.droppedRequestCount = simulator.droppedRequestCount
        report.requestsOverConnectionLimit = simulator.requestsOverConnectionLimit
        Console.print(report.encodedLine)
        report.inFlightSamples = []
    }
}
