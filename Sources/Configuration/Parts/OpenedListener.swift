/// A listener that an object outside of the file opens, with the settings of one of the file's.
package struct OpenedListener: Sendable, Equatable {
    /// It has an `@`, which no name of the file has.
    package var name: String
    /// The name of the file's listener whose settings it has, but for routes, certificates and HTTP/3.
    package var model: String
    package var port: Int
    /// All that it shows, where its model has TLS; the object's source has checked them.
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
        // Answers would offer HTTP/3 on a port that clients do not reach.
        (listener.http3, listener.answersAuthorities) = (false, false)
        guard var tls = model.tls else { return listener }
        (tls.certificates, tls.automatic, tls.supplied) = ([], [], certificates)
        (tls.followsRoutes, tls.offersHTTP3) = (false, false)
        listener.tls = tls
        return listener
    }
}
