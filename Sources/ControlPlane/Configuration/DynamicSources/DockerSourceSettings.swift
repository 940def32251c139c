package import Base

/// The `docker` section: an engine whose containers add pools and routes by their labels.
package struct DockerSourceSettings: Sendable, Equatable {
    /// The engine's API or a proxy for it: a Unix socket or a plaintext HTTP address.
    ///
    /// Default `/run/docker.sock`.
    package var engineAddress: Endpoint
    /// The listeners that accept container routes; the first is the default.
    package var listenerNames: [String]
    /// The names among ``listenerNames`` that terminate TLS.
    package var tlsListenerNames: Set<String> = []
    /// Whether Traefik routers are served without `traefik.enable`; default false.
    package var exposesByDefault: Bool = false

    package init(engineAddress: Endpoint = .unix("/run/docker.sock"), listenerNames: [String]) {
        self.engineAddress = engineAddress
        self.listenerNames = listenerNames
    }
}
