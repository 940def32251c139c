import ApusConfiguration
import NIOCore
import Tracing

/// Creates OpenTelemetry (OTLP) clients that label their spans with this node's identity.
struct OTLPClientFactory: Sendable {
    let nodeName: String
    /// The Apus version.
    let apusVersion: String
    let eventLoop: any EventLoop

    /// Creates the client for the configured collector, if any.
    func makeClient(for configuration: Configuration) throws -> OTLPClient? {
        try configuration.tracing.map { traces in
            var node = ["service.name": "apus", "service.instance.id": nodeName]
            if !apusVersion.isEmpty { node["service.version"] = apusVersion }
            if let zone = configuration.node.zone { node["cloud.availability_zone"] = zone }
            return try OTLPClient(traces, nodeAttributes: node, version: apusVersion, eventLoop: eventLoop)
        }
    }
}
