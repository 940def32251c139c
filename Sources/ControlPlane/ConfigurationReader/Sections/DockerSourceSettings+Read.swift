import ApusConfiguration
import Base

extension DockerSourceSettings {
    /// Reads the `docker` section; `listeners` are the static listeners that it may refer to.
    static func read(_ field: ConfigurationValue, staticListeners listeners: [Listener]) -> Self? {
        guard let section = ConfigurationSection(field, DynamicSourceKeys.docker) else { return nil }
        var docker = Self(listenerNames: DynamicConfigSourceKind.docker.readListenerNames(section, among: listeners))
        docker.tlsListenerNames = Set(listeners.filter { $0.tls != nil }.map(\.name)).intersection(docker.listenerNames)
        docker.exposesByDefault = section.boolean("exposed_by_default") ?? false
        if let path = section.readOptional("socket", { $0.absolutePath(of: "the engine's socket") }) {
            docker.engineAddress = .unix(path)
        }
        guard let url = section.field("url") else { return docker.listenerNames.isEmpty ? nil : docker }
        section.field("socket")?.reportError("'socket' and 'url' are mutually exclusive; keep one")
        guard let engine = readEngineURL(url) else { return nil }
        docker.engineAddress = engine
        return docker.listenerNames.isEmpty ? nil : docker
    }

    private static func readEngineURL(_ field: ConfigurationValue) -> Endpoint? {
        guard let url = field.parseHTTPURL(expecting: "the URL of a Docker engine, such as http://127.0.0.1:2375")
        else {
            return nil
        }
        guard !url.isHTTPS else {
            field.reportError(
                "must begin with http://, since Apus has no client certificate for Docker; use a socket proxy"
            )
            return nil
        }
        guard url.pathAndQuery.isEmpty || url.pathAndQuery == "/" else {
            field.reportError("must have no path; remove \(DiagnosticFormatter.quoted(String(url.pathAndQuery)))")
            return nil
        }
        return url.address
    }
}
