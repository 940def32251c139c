import ApusConfiguration

/// The node's effective configuration: the file merged with fragments from containers and Kubernetes.
struct MergedConfiguration: Sendable {
    /// The configuration from the configuration file, without Docker or Kubernetes fragments.
    private(set) var file: Configuration
    private(set) var effective: Configuration
    /// The errors in dynamic sources.
    private(set) var sourceErrors: [FragmentError] = []
    /// The configuration from containers, or nil until the engine has responded.
    private var containers: SourceState?
    /// The Docker engine that `containers` came from.
    private var source: DockerSource?
    /// The configuration from Ingresses, or nil until they are loaded.
    private var ingresses: SourceState?
    private var merger: FragmentMerger

    /// Merges a file with the containers of the engine that it configures.
    init(_ file: Configuration, _ containers: SourceState?) {
        (self.file, self.effective, self.containers, self.source) = (file, file, containers, file.docker)
        self.merger = FragmentMerger(host: file.cluster == nil ? nil : file.node.host ?? Node.hostName())
        self.merge()
    }

    /// Returns a copy with a new file configuration.
    ///
    /// Containers are ignored if it names a different Docker engine.
    func with(_ file: Configuration) -> Self {
        var next = self
        next.file = file
        next.merge()
        return next
    }

    /// Returns a copy with updated configuration from Docker containers.
    func with(_ containers: SourceState, of source: DockerSource) -> Self {
        var next = self
        (next.containers, next.source) = (containers, source)
        next.merge()
        return next
    }

    func with(ingresses: SourceState) -> Self {
        var next = self
        next.ingresses = ingresses
        next.merge()
        return next
    }

    private mutating func merge() {
        let containers = self.file.docker == self.source ? self.containers : nil
        (self.effective, self.sourceErrors) = self.merger.merge(
            containers?.fragments ?? FragmentTable(),
            self.ingresses?.fragments ?? FragmentTable(),
            to: self.file,
            checkRegex: Node.validateRegularExpression,
            checkFile: { Node.validateFile($0, isStrict: false) }
        )
        let own = [(FragmentSource.docker, containers), (.kubernetes, self.ingresses)]
        // Only the first errors are shown, so start with unavailable sources, which explain many others.
        let sourceWarnings = own.compactMap { source, state in
            state?.watchError.map { FragmentError(origin: source.rawValue, path: "", message: $0, isWarning: true) }
        }
        self.sourceErrors = sourceWarnings + self.sourceErrors + own.flatMap { $0.1?.diagnostics ?? [] }
    }

    /// Whether the configurations differ at most in their backend lists, which can change without a reload.
    func hasOnlyDifferentBackends(than other: Self) -> Bool {
        let (own, others) = (self.effective.pools, other.effective.pools)
        guard own.count == others.count,
            own.indices(differingFrom: others).allSatisfy({ own[$0].hasSameSettings(as: others[$0]) })
        else { return false }
        var former = other.effective
        former.pools = self.effective.pools
        return former == self.effective
    }
}
