import ApusConfiguration
import Base
import ConfigurationReader
import Discovery
import EventLoops
import Glibc
import NIOCore
import Systemd

/// Validates a shared configuration on a running node's host, including its files, ports and DNS names.
struct RolloutValidator: Sendable {
    /// Reads the files that a configuration refers to.
    private static let queue: BlockingQueue = BlockingQueue(maxThreads: 8)

    let loadConfiguration: RolloutConfigurationLoader.LoadFunction
    let inheritedSockets: [InheritedSocket]
    let nameResolver: any NameResolver

    /// Returns the errors in a shared fragment, one per line.
    ///
    /// `activeConfiguration` is the active configuration, and `highestInstance` is the highest instance number on this host.
    /// `poolErrors` compares the new pools with the running ones.
    func errors(
        in files: RolloutConfigurationFiles,
        activeConfiguration: Configuration,
        highestInstance: Int,
        poolErrors: (Configuration) -> [String]
    ) async -> [String] {
        let configuration: Configuration
        do {
            configuration = try await Self.queue.run {
                var files: RolloutConfigurationFiles = files
                files.isProposed = true
                return try self.loadConfiguration(
                    files,
                    self.localMachineInfo(activeConfiguration, highestInstance: highestInstance)
                )
            }
        } catch {
            return (error as? InvalidConfigurationError)?.messages ?? ["error: \(error)"]
        }
        var errors = ConfigurationReloader.keysRequiringRestart(
            from: activeConfiguration,
            to: configuration.assigningInheritedSockets(self.inheritedSockets)
        )
        .map {
            "error: \($0): changed in the host's local file since startup; restart the node first"
        }
        errors += poolErrors(configuration)
        if configuration.hasNoListenersOrSources, !activeConfiguration.hasNoListenersOrSources {
            errors.append("\(files.mainFileName): error: listeners: the host would have no listener left; add one")
        }
        for listener in configuration.listeners
        where listener.address == nil
            && !self.inheritedSockets.contains(where: { $0.name == listener.systemdSocketName })
        {
            let name = listener.systemdSocketName ?? ""
            errors.append(
                "\(await Self.fileAndLinePrefix(of: "socket: \(name)", in: files))error: listeners.\(listener.name).socket: systemd has passed no socket \(name); run /usr/libexec/apus/hold-port \(name) PORT, or set 'address'"
            )
        }
        errors += await Self.fileErrors(
            Self.routeFiles(in: configuration).subtracting(Self.routeFiles(in: activeConfiguration)),
            in: files
        )
        return errors
            + (await self.dnsResolutionErrors(
                Self.backendHostNames(in: configuration).subtracting(Self.backendHostNames(in: activeConfiguration)),
                in: files
            ))
    }

    // MARK: Ports

    private func localMachineInfo(_ activeConfiguration: Configuration, highestInstance: Int) -> LocalMachineInfo {
        var sockets: [String: [Endpoint]] = [:]
        for socket in self.inheritedSockets {
            if let address = ListeningSocket.boundAddress(of: socket.descriptor) {
                sockets[socket.name, default: []].append(Endpoint(address))
            }
        }
        // Collect the ports that this node or another instance on the host has already bound, so that the bind check skips them.
        let moving =
            [
                activeConfiguration.adminAddress, activeConfiguration.metricsAddress,
                activeConfiguration.cluster?.address,
            ]
            + activeConfiguration.adminAccess.additionalListenAddresses.map(Optional.some)
        let own = (1...highestInstance).flatMap { instance in moving.map { $0?.forInstance(instance) } }
        let taken = Set(
            (own + [activeConfiguration.healthEndpoint?.address] + activeConfiguration.listeners.map(\.address))
                .compactMap { $0?.port }
        )
        return LocalMachineInfo(instanceCount: highestInstance, systemdAddressesBySocketName: sockets) { address, use in
            guard use != .systemd, let port = address.port, port != 0, !taken.contains(port) else { return nil }
            return Self.bindError(at: address, isDatagram: use == .udp).map { ReferencedFileDiagnostic($0) }
        }
    }

    /// Returns an error for each listener that a starting node could not bind.
    ///
    /// Call it before the node takes over the sockets from systemd.
    static func startupBindErrors(of listeners: [Listener]) -> [String] {
        func variable(_ name: String) -> String { getenv(name).map { String(cString: $0) } ?? "" }
        let names = variable("LISTEN_FDNAMES").split(separator: ":").map(String.init)
        let inheritedPorts = (0..<CInt(UInt16(variable("LISTEN_FDS")) ?? 0)).compactMap {
            ListeningSocket.boundAddress(of: STDERR_FILENO + 1 + $0)?.port
        }
        return listeners.compactMap { listener in
            if let socket = listener.systemdSocketName, names.contains(socket) { return nil }
            guard let address = listener.address else {
                return "error: listeners.\(listener.name).socket: systemd has passed no such socket"
            }
            guard let port = address.port, !inheritedPorts.contains(port) else { return nil }
            let isDatagram = listener.udpSessionLimits != nil
            return Self.bindError(at: address, isDatagram: isDatagram, reusesPort: isDatagram).map {
                "error: listeners.\(listener.name).address: \(address) \($0)"
            }
        }
    }

    /// Briefly binds an address without listening, and returns the error if that fails.
    private static func bindError(at endpoint: Endpoint, isDatagram: Bool, reusesPort: Bool = false) -> String? {
        guard case .ip(let host, let port) = endpoint, let address = try? SocketAddress(ipAddress: host, port: port)
        else { return nil }
        let kind = CInt((isDatagram ? SOCK_DGRAM : SOCK_STREAM).rawValue) | CInt(SOCK_CLOEXEC.rawValue)
        let probe = socket(CInt(address.protocol.rawValue), kind, 0)
        guard probe >= 0 else { return "cannot create a socket: \(String(cString: strerror(errno)))" }
        defer { close(probe) }
        var (one, isAhead): (CInt, Bool) = (1, false)
        if !isDatagram { setsockopt(probe, SOL_SOCKET, SO_REUSEADDR, &one, socklen_t(MemoryLayout<CInt>.size)) }
        if reusesPort { setsockopt(probe, SOL_SOCKET, SO_REUSEPORT, &one, socklen_t(MemoryLayout<CInt>.size)) }
        guard ListeningSocket.bind(probe, to: address, isFreeBound: &isAhead) != 0 else { return nil }
        let remedy =
            errno == EACCES ? "let systemd bind it with /usr/libexec/apus/hold-port" : "free it, or use another port"
        return "cannot be bound: \(String(cString: strerror(errno))); \(remedy)"
    }

    // MARK: Files

    private static func routeFiles(in configuration: Configuration) -> Set<ReferencedFile> {
        var files: Set<ReferencedFile> = []
        for route in configuration.listeners.lazy.flatMap(\.routes) {
            files.formUnion(route.servedDirectories.map { ReferencedFile.directory($0) })
            files.formUnion(route.responseSettings.errorPages.compactMap(\.filePath).map(ReferencedFile.errorPage))
            if case .basicAuth(let auth)? = route.authentication, let path = auth.usersFile {
                files.insert(.users(path))
            }
            if case .token(let auth)? = route.authentication, case .file(let path) = auth.jwksLocation {
                files.insert(.jwks(path))
            }
            if case .oidc(let auth)? = route.authentication, case .file(let path)? = auth.jwt?.jwksLocation {
                files.insert(.jwks(path))
            }
        }
        return files
    }

    /// Returns an error for each of the routes' new files and directories that is unusable.
    ///
    /// A starting node only warns about these, since a disk may be mounted later and the other routes work.
    private static func fileErrors(_ referenced: Set<ReferencedFile>, in files: RolloutConfigurationFiles) async
        -> [String]
    {
        let problems: [(path: String, message: String)]? = try? await Self.queue.run {
            referenced.flatMap { file -> [(path: String, message: String)] in
                let isDirectory: Bool = if case .directory = file { true } else { false }
                return Node.validateFile(file, isStrict: true).filter { isDirectory || !$0.isWarning }.map {
                    (file.path ?? "", $0.message)
                }
            }
        }
        var errors: [String] = []
        for (path, message) in (problems ?? []).sorted(by: <).prefix(20) {
            let name: String = files.localPathsByRelativePath.first { $0.value == path }?.key ?? path
            errors.append("\(await Self.fileAndLinePrefix(of: name, in: files))error: \(message)")
        }
        return errors
    }

    // MARK: Names

    private static func backendHostNames(in configuration: Configuration) -> Set<String> {
        Set(
            configuration.pools.flatMap(\.backends).compactMap {
                if case .host(let name, _) = $0.address { name } else { nil }
            }
        )
    }

    private func dnsResolutionErrors(_ hostNames: Set<String>, in files: RolloutConfigurationFiles) async -> [String] {
        let found = await withTaskGroup(of: (name: String, reason: String?).self) { group in
            for name in hostNames.sorted().prefix(1_024) {
                group.addTask {
                    switch await self.nameResolver.addresses(of: name) {
                    case .found, .foundLocally: (name, nil)
                    case .none(let reason, _), .failed(let reason): (name, reason)
                    }
                }
            }
            var found: [String: String] = [:]
            for await (name, reason) in group { found[name] = reason }
            return found
        }
        var errors: [String] = []
        for (name, reason) in found.sorted(by: { $0.key < $1.key }).prefix(20) {
            errors.append(
                "\(await Self.fileAndLinePrefix(of: name, in: files))error: \(name) does not resolve: \(reason); fix the name or add it to DNS first"
            )
        }
        return errors
    }

    /// Returns `FILE:LINE: ` for the first line containing a string, or just the main file if there is none.
    private static func fileAndLinePrefix(of text: String, in files: RolloutConfigurationFiles) async -> String {
        let found = try? await BlockingQueue.stateDirectory.run { () -> String? in
            for name in [files.mainFileName]
                + files.localPathsByRelativePath.keys.filter({ $0.hasSuffix("ml") }).sorted()
            {
                guard let path = files.localPathsByRelativePath[name],
                    let file = try? FileContents(path: path, maxSize: Configuration.maxFileBytes),
                    let contents = TextFile(file.bytes)
                else { continue }
                let lines = contents.lossyText.components(separatedByASCII: "\n")
                if let index = lines.firstIndex(where: { $0.prefix { $0 != "#" }.contains(text) }) {
                    return "\(name):\(index + 1): "
                }
            }
            return nil
        }
        return found ?? "\(files.mainFileName): "
    }
}

extension Endpoint {
    fileprivate var port: Int? { if case .ip(_, let port) = self { port } else { nil } }
}
