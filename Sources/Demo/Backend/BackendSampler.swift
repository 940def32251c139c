import NIOCore
import Terminal

/// Samples a backend at each shared tick and prints reports.
///
/// Confined to its event loop.
final class BackendSampler {
    private static let momentsPerLine = 20

    private let behaviour: DemoBehaviour
    private let loop: any EventLoop
    private var report = BackendLine()

    init(_ behaviour: DemoBehaviour, loop: any EventLoop) {
        self.behaviour = behaviour
        self.loop = loop
    }

    /// Samples until the event loop shuts down.
    func start() {
        let next = UInt64(BackendLine.moment(at: .now()) + 1) * UInt64(BackendLine.interval.nanoseconds)
        loop.assumeIsolated().scheduleTask(deadline: .uptimeNanoseconds(next)) {
            self.look()
            self.start()
        }
    }

    private func look() {
        report.samples.append(.init(moment: BackendLine.moment(at: .now()), inFlight: behaviour.inFlight))
        guard report.samples.count >= Self.momentsPerLine else { return }
        report.requests = behaviour.requests
        report.failures = behaviour.failures
        Console.print(report.line)
        report.samples = []
    }
}
