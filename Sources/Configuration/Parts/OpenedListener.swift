/// A listener opened by a dynamic source, with the settings of a static listener.
package struct DynamicListener: Sendable, Equatable {
    /// Contains an `@`, unlike the names of static listeners.
    package var name: String
    /// The static listener that provides all settings except routes, certificates and HTTP/3.
    package var model: String
    package var port: Int
    /// The certificates to serve if the template has TLS; the source has validated them.
    package var certificates: [SuppliedCertificate]

    package init(name: String, model: String, port: Int, certificates: [SuppliedCertificate]) {
        (self.name, self.model, self.port, self.certificates) = (name, model, port, certificates)
    }

    /// The listener without routes.
    func made(like model: Listener) -> Listener {
        var listener = model
        (listener.name, listener.routes, listener.added, listener.socket) = (name, [], [], nil)
        let host = if case .ip(let host, _)? = model.address { host } else { "0.0.0.0" }
        listener.address = .ip(host, port: port)
        // Responses would advertise HTTP/3 on a port that clients cannot reach.
        (listener.http3, listener.answersAuthorities) = (false, false)
        guard var tls = model.tls else { return listener }
        (tls.certificates, tls.automatic, tls.supplied) = ([], [], certificates)
        (tls.followsRoutes, tls.offersHTTP3) = (false, false)
        listener.tls = tls
        return listener
    }
}
