import Backends
import Control
import Proxy

/// Host readiness.
///
/// A host is ready while any of its instances is.
extension NodeReadiness {
    /// Waits until this node knows the state of the other Apus instances on its host, or is ready itself.
    ///
    /// Until then, a newly started node would report the host as unready even if the other instances are serving.
    func waitUntilSiblingInstancesKnown() async throws {
        try await StartupPoll.wait { self.areSiblingInstancesKnown }
    }

    private var areSiblingInstancesKnown: Bool {
        let report = self.report
        return report.ready || report.checks["cluster"]?.ok ?? true
    }
}

extension SameHostInstance {
    /// The instance's readiness, with the reason if it is not ready.
    var readinessCheck: ReadinessReport.Check {
        let tenths = Int(self.timeSinceLastReport / .milliseconds(100))
        if self.isReportOverdue { return .init(ok: false, detail: "silent for \(tenths / 10).\(tenths % 10) s") }
        guard self.isAlive else { return .init(ok: false, detail: "suspected to be dead") }
        guard self.isReady else { return .init(ok: false, detail: self.isDraining ? "draining" : "not ready") }
        return .init(ok: true, detail: "ready")
    }
}
