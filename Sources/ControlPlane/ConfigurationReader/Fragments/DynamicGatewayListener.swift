package import ApusConfiguration
import Base

/// A listener created at run time for a Kubernetes Gateway, with settings copied from a listener in the configuration file.
package struct DynamicGatewayListener: Sendable, Equatable {
    /// The traffic that a listener accepts.
    package enum Transport: Sendable {
        case http, tcp, udp, tlsPassthrough, tlsTermination
    }

    /// A route of a listener that does not serve HTTP.
    package struct Layer4Route: Sendable, Equatable {
        /// The exact or wildcard SNI name; empty matches all clients.
        var hostname: String
        /// Each pool's share of the route's connections, keyed by its `POOL@SUFFIX` name.
        ///
        /// The share of a nil key or of a pool that does not exist is rejected.
        var weightsByPoolName: [String?: Int]

        package init(hostname: String, weightsByPoolName: [String?: Int]) {
            (self.hostname, self.weightsByPoolName) = (hostname, weightsByPoolName)
        }
    }

    /// The listener name, which contains an `@`, unlike the names of static listeners.
    package var name: String
    /// The name of the configuration file's listener from which all settings except routes, certificates and HTTP/3 are copied.
    package var template: String
    package var port: Int
    /// The certificates to serve if the template listener uses TLS, already validated by the source that supplied them.
    package var certificates: [InMemoryCertificate]
    /// The CAs in PEM format that must have issued each client's certificate; nil keeps the template's settings.
    package var clientCAs: [UInt8]?
    package var transport = Transport.http
    /// The routes of a TCP or UDP listener, in match order; unused by HTTP listeners.
    package var layer4Routes: [Layer4Route] = []

    package init(name: String, template: String, port: Int, certificates: [InMemoryCertificate]) {
        (self.name, self.template, self.port, self.certificates) = (name, template, port, certificates)
    }

    /// Creates the listener from its template, without any routes.
    func makeListener(like template: Listener) -> Listener {
        var listener = transport == .http ? template : layer4Listener(like: template)
        (listener.name, listener.routes, listener.dynamicRouteGroups, listener.systemdSocketName) = (name, [], [], nil)
        let host = if case .ip(let host, _)? = template.address { host } else { "0.0.0.0" }
        listener.address = .ip(host, port: port)
        // Disable HTTP/3, or Alt-Svc would advertise a port that clients cannot reach.
        (listener.isHTTP3Enabled, listener.servesACMEChallenges) = (false, false)
        guard var tls = listener.tls else { return listener }
        (tls.certificates, tls.acmeNames, tls.inMemoryCertificates) = ([], [], certificates)
        (tls.usesACMEForRouteHosts, tls.ordersOnDemand, tls.offersHTTP3) = (false, false, false)
        if let clientCAs {
            tls.clientCertificates = .init(caFile: "client CAs of \(name)", inMemoryCAs: clientCAs, areRequired: true)
        }
        listener.tls = tls
        return listener
    }

    /// Creates a TCP or UDP listener, copying the non-HTTP settings of the `template` listener.
    private func layer4Listener(like template: Listener) -> Listener {
        var listener = Listener(name: name, routes: [], limits: .defaults, timeouts: .tcpDefaults)
        listener.allowedPeers = template.allowedPeers
        guard transport != .udp else {
            (listener.udpSessionLimits, listener.timeouts) = (.defaults, .defaults)
            return listener
        }
        (listener.proxyProtocolSenders, listener.maxConnections) = (
            template.proxyProtocolSenders, template.maxConnections
        )
        listener.tls = transport == .tlsTermination ? template.tls : nil
        listener.tls?.hsts = nil
        listener.tls?.isUsedByTCPListener = true
        return listener
    }

    /// Gives a TCP or UDP listener its routes; `poolIndex` looks up a pool by name.
    func setLayer4Routes(of listener: inout Listener, poolIndex: (String) -> Int?) {
        func weightedTargets(of route: Layer4Route) -> [Route.WeightedTarget] {
            route.weightsByPoolName.sorted { $0.key ?? "" < $1.key ?? "" }.map {
                Route.WeightedTarget(poolIndex: $0.key.flatMap(poolIndex), weight: $0.value)
            }
        }
        guard transport != .udp else {
            listener.routes = layer4Routes.map {
                Route(match: Route.Match(), target: .split(weightedTargets(of: $0), key: nil))
            }
            return
        }
        listener.tcpRoutes = layer4Routes.map { route in
            let name = route.hostname
            let host: Route.Host = name.hasPrefix("*.") ? .wildcard(suffix: String(name.dropFirst(2))) : .exact(name)
            let isSecure: Bool? = transport == .tlsPassthrough ? true : nil
            return TCPListenerRoute(
                sniPatterns: name.isEmpty ? [] : [host],
                clientUsesTLS: isSecure,
                poolIndex: 0,
                weightedTargets: weightedTargets(of: route)
            )
        }
    }
}
