import ApusConfiguration

/// The configuration that a node works by: the file's, and what objects outside of the file add.
struct JoinedConfiguration: Sendable {
    /// As the file has it.
    private(set) var file: Configuration
    private(set) var whole: Configuration
    /// What is wrong with what others than the file add.
    private(set) var faults: [PartFault] = []
    /// What containers add; nil while no engine has told anything.
    private var containers: SourceState?
    /// Whose containers these are.
    private var source: DockerSource?
    /// What Ingresses add; nil until they are known.
    private var ingresses: SourceState?
    private var merger: PartMerger

    /// `containers`: What those of the engine add that the file names.
    init(_ file: Configuration, _ containers: SourceState?) {
        (self.file, self.whole, self.containers, self.source) = (file, file, containers, file.docker)
        self.merger = PartMerger(host: file.cluster == nil ? nil : file.node.host ?? Node.hostName())
        self.join()
    }

    /// The same containers with another file, unless that names others.
    func with(_ file: Configuration) -> Self {
        var next = self
        next.file = file
        next.join()
        return next
    }

    /// The same file with these containers.
    func with(_ containers: SourceState, of source: DockerSource) -> Self {
        var next = self
        (next.containers, next.source) = (containers, source)
        next.join()
        return next
    }

    func with(ingresses: SourceState) -> Self {
        var next = self
        next.ingresses = ingresses
        next.join()
        return next
    }

    private mutating func join() {
        let containers = self.file.docker == self.source ? self.containers : nil
        (self.whole, self.faults) = self.merger.join(
            containers?.parts ?? PartTable(),
            self.ingresses?.parts ?? PartTable(),
            to: self.file,
            checkRegex: Node.validateRegularExpression,
            checkFile: { Node.validateFile($0, isStrict: false) }
        )
        let own = [(PartSource.docker, containers), (.kubernetes, self.ingresses)]
        // Only the first ones are shown, and a source that is away explains much.
        let troubles = own.compactMap { source, state in
            state?.trouble.map { PartFault(origin: source.rawValue, path: "", message: $0, isWarning: true) }
        }
        self.faults = troubles + self.faults + own.flatMap { $0.1?.faults ?? [] }
    }

    /// Whether all is as in another one but for the backends of pools, whose lists can change without a reload.
    func hasOnlyOtherBackends(than other: Self) -> Bool {
        let (own, others) = (self.whole.pools, other.whole.pools)
        guard own.count == others.count,
            own.indices(differingFrom: others).allSatisfy({ own[$0].isSame(as: others[$0]) })
        else { return false }
        var former = other.whole
        former.pools = self.whole.pools
        return former == self.whole
    }
}
