import ApusConfiguration
import ArgumentParser
import Base
import ConfigurationReader
import Glibc
import Node
import Terminal

/// `apus check`: validates a configuration.
struct CheckCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(commandName: "check", abstract: "Validate a configuration.")

    @OptionGroup var file: ConfigurationFileArguments

    @Flag(help: "Treat expired certificates and routes' unusable files as warnings, as a running node does.")
    var allowExpired = false

    @Flag(help: "Also fail for settings that reject traffic which 0.7.0 served, and print each upgrade step.")
    var upgrade: Bool = false

    @Option(help: "Also check for port conflicts between instances 1 to N on one host.")
    var instance: Int?

    func validate() throws { try RunCommand.validateInstanceNumber(instance) }

    func run() async throws {
        var host = hostValidationContext
        host.isUpgrading = upgrade
        host.mayGetSecondInstance = instance == nil
        // Check as the systemd service's user, who may lack access to files and ports that root can use.
        let enabled: [Int] = file.isDefaultPath ? SystemdSocketUnits().enabledInstances : []
        let installed: [SystemdServiceUnit] =
            file.isDefaultPath ? (enabled.isEmpty ? [1] : enabled).map { SystemdServiceUnit(instance: $0) } : []
        let service: SystemdServiceUser? = installed.first.flatMap { SystemdServiceUser(of: $0) }
        let units: [SystemdServiceUnit] = service == nil ? [] : installed
        host.checkPathWritable = { HostConfigurationEnvironment.writeAccessError(forFile: $0, units: units) }
        host.hasUntrustedLink = { SymbolicLinks.hasUntrustedLink($0, trusting: SymbolicLinks.trustedOwners) }
        host.isSocketForbidden = { faccessat(AT_FDCWD, $0, W_OK, AT_EACCESS) != 0 && errno == EACCES }
        host.checkGossipAddress = { GossipAddressSelector($0)?.problem }
        host.inaccessibleDirectories = units.flatMap(\.hiddenDirectories)
        let user = service.flatMap { $0.trySwitchEffectiveUser() ? $0 : nil }
        let configuration: Configuration
        do {
            configuration = try addingRolledOutRevision(to: file.load(isStrict: !allowExpired, on: host), on: host)
        } catch {
            if let user { Console.printError("apus: checked as the service user \(user.name)") }
            throw error
        }
        // Check this host's containers and Ingresses only for the configuration file that the systemd service uses. Any
        // other file may be meant for another host.
        let diagnostics: [DynamicConfigDiagnostic] =
            file.isDefaultPath ? await Node.containerAndIngressErrors(for: configuration) : []
        for diagnostic in diagnostics { Console.printError(diagnostic.description) }
        for step in configuration.upgradeSteps { Console.printError(step.description) }
        if !configuration.upgradeSteps.isEmpty {
            throw ExitStatus.failure("this release may reject traffic that 0.7.0 serves; see the steps above")
        }
        Console.print("\(file.path): OK")
    }

    /// Validates the local file together with the rolled-out revision that this host has stored, if any.
    private func addingRolledOutRevision(to localConfiguration: Configuration, on host: LocalMachineInfo) throws
        -> Configuration
    {
        let fragment = RolloutConfigurationLoader.storedRolloutFiles(
            for: localConfiguration.withStateDirectory(default: DefaultStateDirectory(file: file.path).find()),
            instanceCount: host.instanceCount
        ) {
            Console.printError("apus: warning: \($0)")
        }
        guard let fragment else { return localConfiguration }
        do throws(InvalidConfigurationError) {
            // The warnings of the local file and its includes have been printed already.
            var printed: Set<String> = []
            _ = try ConfigurationFileArguments.load(path: file.path, isStrict: !allowExpired, hostContext: host) {
                printed.insert($0)
            }
            return try ConfigurationFileArguments.load(
                path: file.path,
                isStrict: !allowExpired,
                hostContext: host,
                adding: fragment
            ) {
                if !printed.contains($0) { Console.printError($0) }
            }
        } catch {
            Console.printErrors(
                error.messages + ["apus: checked together with the stored shared configuration; see apus rollout show"]
            )
            throw ExitStatus.badConfiguration
        }
    }

    /// The number of Apus processes, systemd sockets and port conflict check with which the configuration is validated.
    ///
    /// The number comes from `--instance` or, for the systemd service's configuration file, from the enabled units.
    private var hostValidationContext: LocalMachineInfo {
        // Port conflicts are errors only for the configuration file that the systemd service uses. Another file may be
        // meant for a different host, or for replacing a proxy that still holds the port.
        let ports = PortConflictChecker(
            configurationPath: file.path,
            treatsConflictAsError: file.isDefaultPath && !allowExpired
        )
        guard instance != nil || file.isDefaultPath else {
            return LocalMachineInfo { ports.conflict(at: $0, for: $1) }
        }
        let units = SystemdSocketUnits()
        var host = LocalMachineInfo(
            instanceCount: instance ?? units.highestEnabledInstance,
            isInstanceCountDetected: instance == nil,
            systemdAddressesBySocketName: units.streamAddressesBySocketName
        ) { ports.conflict(at: $0, for: $1) }
        host.systemdUDPSocketNames = units.datagramSocketNames
        return host
    }

    /// Rewrites nginx-style (`-t`, `-t -c FILE`) and HAProxy-style (`-c -f FILE`) arguments to `check`, and leaves
    /// others unchanged.
    static func translateNginxAndHAProxyFlags(in originalArguments: [String]) -> [String] {
        if originalArguments.first == "check" { return originalArguments.filter { $0 != "-t" } }
        var files: [String] = []
        var isCheck = false
        for word in originalArguments {
            switch word {
            case "-t", "-c", "-tc", "-cf": isCheck = true
            case "-f": break
            case _ where word.hasPrefix("-"): return originalArguments
            default: files.append(word)
            }
        }
        guard isCheck, originalArguments.first?.hasPrefix("-") == true, files.count <= 1 else {
            return originalArguments
        }
        return ["check"] + files
    }
}
