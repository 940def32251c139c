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
    private var merger = PartMerger()

    /// `containers`: What those of the engine add that the file names.
    init(_ file: Configuration, _ containers: SourceState?) {
        (self.file, self.whole, self.containers, self.source) = (file, file, containers, file.docker)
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
            (containers?.parts ?? []) + (self.ingresses?.parts ?? []),
            to: self.file,
            checkRegex: Node.validateRegularExpression,
            checkFile: { Node.validateFile($0, isStrict: false) }
        )
        let own = (containers?.allFaults(of: .docker) ?? []) + (self.ingresses?.allFaults(of: .kubernetes) ?? [])
        // Only the first ones are shown, and a source that is away explains much.
        self.faults =
            own.filter { PartSource(rawValue: $0.origin) != nil } + self.faults
            + own.filter { PartSource(rawValue: $0.origin) == nil }
        self.nameHost(in: Set(containers?.parts.map(\.origin) ?? []))
    }

    /// Names the host in the names of containers, which members know them by: other hosts' engines give out the same addresses.
    private mutating func nameHost(in containers: Set<String>) {
        guard self.file.cluster != nil, !containers.isEmpty else { return }
        let host = self.file.node.host ?? Node.hostName()
        self.whole.pools = self.whole.pools.map { pool in
            guard let origin = pool.origin, containers.contains(origin) else { return pool }
            var pool = pool
            for index in pool.backends.indices { pool.backends[index].name = "\(host)/\(pool.backends[index].name)" }
            return pool
        }
    }

    /// Whether all is as in another one but for the backends of pools, whose lists can change without a reload.
    func hasOnlyOtherBackends(than other: Self) -> Bool {
        guard self.whole.pools.elementsEqual(other.whole.pools, by: { $0.isSame(as: $1) }) else { return false }
        var former = other.whole
        former.pools = self.whole.pools
        return former == self.whole
    }
}

extension SourceState {
    /// What is wrong with the source itself, and with its objects.
    fileprivate func allFaults(of source: PartSource) -> [PartFault] {
        let trouble = self.trouble.map { PartFault(origin: source.rawValue, path: "", message: $0, isWarning: true) }
        return [trouble].compactMap(\.self) + self.faults
    }
}
