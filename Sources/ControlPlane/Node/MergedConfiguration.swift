import ApusConfiguration
import ConfigurationReader

/// The node's effective configuration: the file merged with fragments from containers and Kubernetes.
struct MergedConfiguration: Sendable {
    /// The configuration from the configuration file, without Docker or Kubernetes fragments.
    private(set) var fileConfiguration: Configuration
    private(set) var effectiveConfiguration: Configuration
    /// The summary of ``fileConfiguration``.
    private(set) var summary: ConfigurationSummary
    /// The configuration errors in container labels and Kubernetes objects.
    private(set) var dynamicSourceErrors: [DynamicConfigDiagnostic] = []
    /// The configuration from containers, or nil until the engine has responded.
    private var containerState: DynamicConfigSourceState?
    /// The Docker engine that `containerState` came from.
    private var dockerSource: DockerSourceSettings?
    /// The configuration from Ingresses, or nil until they are loaded.
    private var ingressState: DynamicConfigSourceState?
    private var merger: ConfigFragmentMerger

    /// Merges the configuration file's settings with the configuration from Docker container labels, if any.
    init(_ file: Configuration, _ containers: DynamicConfigSourceState?) {
        (self.fileConfiguration, self.effectiveConfiguration, self.containerState, self.dockerSource) = (
            file, file, containers, file.docker
        )
        self.summary = ConfigurationSummary(file)
        self.merger = ConfigFragmentMerger(host: file.cluster == nil ? nil : file.node.host ?? Node.hostName())
        self.merge()
    }

    /// Returns a copy that uses a newly loaded configuration file.
    ///
    /// The configuration from container labels is ignored if the new file names a different Docker engine.
    func with(fileConfiguration: Configuration) -> Self {
        var next = self
        (next.fileConfiguration, next.summary) = (fileConfiguration, ConfigurationSummary(fileConfiguration))
        next.merge()
        return next
    }

    /// Returns a copy with updated configuration from Docker containers.
    func with(containerState: DynamicConfigSourceState, from source: DockerSourceSettings) -> Self {
        var next = self
        (next.containerState, next.dockerSource) = (containerState, source)
        next.merge()
        return next
    }

    func with(ingressState: DynamicConfigSourceState) -> Self {
        var next = self
        next.ingressState = ingressState
        next.merge()
        return next
    }

    private mutating func merge() {
        let containers = self.fileConfiguration.docker == self.dockerSource ? self.containerState : nil
        (self.effectiveConfiguration, self.dynamicSourceErrors) = self.merger.merge(
            containers?.fragments ?? ConfigurationFragmentTable(),
            self.ingressState?.fragments ?? ConfigurationFragmentTable(),
            into: self.fileConfiguration,
            checkRegex: Node.regularExpressionError,
            checkFile: { Node.validateFile($0, isStrict: false) }
        )
        let own = [(DynamicConfigSourceKind.docker, containers), (.kubernetes, self.ingressState)]
        // List failures to watch Docker or Kubernetes first: they explain many other errors, and only the start of the list is shown.
        let sourceWarnings = own.compactMap { source, state in
            state?.watchError.map {
                DynamicConfigDiagnostic(origin: source.rawValue, keyPath: "", message: $0, isWarning: true)
            }
        }
        self.dynamicSourceErrors = sourceWarnings + self.dynamicSourceErrors + own.flatMap { $0.1?.diagnostics ?? [] }
    }

    /// Whether the configurations differ at most in their backend lists, which can change without a reload.
    func differsOnlyInBackends(from other: Self) -> Bool {
        let (own, others) = (self.effectiveConfiguration.pools, other.effectiveConfiguration.pools)
        guard own.count == others.count,
            own.indices(differingFrom: others).allSatisfy({ own[$0].hasSameSettings(as: others[$0]) })
        else { return false }
        var former = other.effectiveConfiguration
        former.pools = self.effectiveConfiguration.pools
        return former == self.effectiveConfiguration
    }
}
