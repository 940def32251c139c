import NIOCore
import Terminal

/// Samples a backend at each shared tick and prints reports.
///
/// Confined to its event loop.
final class BackendSampler {
    private static let samplesPerLine = 20

    private let behaviour: DemoBackendSimulator
    private let loop: any EventLoop
    private var report = DemoBackendReport()

    init(_ behaviour: DemoBackendSimulator, loop: any EventLoop) {
        self.behaviour = behaviour
        self.loop = loop
    }

    /// Samples until the event loop shuts down.
    func start() {
        let next = UInt64(DemoBackendReport.moment(at: .now()) + 1) * UInt64(DemoBackendReport.interval.nanoseconds)
        loop.assumeIsolated().scheduleTask(deadline: .uptimeNanoseconds(next)) {
            self.sample()
            self.start()
        }
    }

    private func sample() {
        report.samples.append(.init(moment: DemoBackendReport.moment(at: .now()), inFlight: behaviour.inFlight))
        guard report.samples.count >= Self.samplesPerLine else { return }
        report.requests = behaviour.requests
        report.failures = behaviour.failures
        Console.print(report.line)
        report.samples = []
    }
}
