import ApusConfiguration
import Backends
import NIOCore
import Tracing

/// Trace export.
extension ProxyServer {
    /// Creates the client for the configured collector, if any.
    static func makeOTLPClient(
        of configuration: Configuration,
        for name: String,
        version: String,
        on eventLoop: any EventLoop
    ) throws -> OTLPClient? {
        try configuration.traces.map { traces in
            var node = ["service.name": "apus", "service.instance.id": name]
            if !version.isEmpty { node["service.version"] = version }
            if let zone = configuration.node.zone { node["cloud.availability_zone"] = zone }
            return try OTLPClient(traces, node: node, version: version, eventLoop: eventLoop)
        }
    }

    /// Creates the collector client for a reload.
    func makeOTLPClient(of configuration: Configuration) throws -> OTLPClient? {
        let name = self.supervisorFactory.environment.nodeName
        return try Self.makeOTLPClient(of: configuration, for: name, version: self.version, on: self.controlLoop)
    }

    /// Flushes finished spans and starts any export that is due.
    ///
    /// Call it every second.
    package func exportSpans() {
        for worker in self.workers { worker.eventLoop.execute { worker.spans.flush() } }
        self.spanExporter.exportPending()
    }
}
