/// A listener opened by a dynamic source, with the settings of a static listener.
package struct DynamicListener: Sendable, Equatable {
    /// The listener name, which contains an `@`, unlike the names of static listeners.
    package var name: String
    /// The static listener that provides all settings except routes, certificates and HTTP/3.
    package var template: String
    package var port: Int
    /// The certificates to serve if the template has TLS; the source has validated them.
    package var certificates: [SuppliedCertificate]

    package init(name: String, template: String, port: Int, certificates: [SuppliedCertificate]) {
        (self.name, self.template, self.port, self.certificates) = (name, template, port, certificates)
    }

    /// Creates the listener from its template, without any routes.
    func makeListener(like template: Listener) -> Listener {
        var listener = template
        (listener.name, listener.routes, listener.dynamicRoutes, listener.socket) = (name, [], [], nil)
        let host = if case .ip(let host, _)? = template.address { host } else { "0.0.0.0" }
        listener.address = .ip(host, port: port)
        // Responses would advertise HTTP/3 on a port that clients cannot reach.
        (listener.http3, listener.servesACMEChallenges) = (false, false)
        guard var tls = template.tls else { return listener }
        (tls.certificates, tls.acmeNames, tls.supplied) = ([], [], certificates)
        (tls.ordersForRouteHosts, tls.offersHTTP3) = (false, false)
        listener.tls = tls
        return listener
    }
}
