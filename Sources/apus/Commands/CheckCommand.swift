import ApusConfiguration
import ArgumentParser
import Node
import Terminal

/// `apus check`: says whether a configuration is good.
struct CheckCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(commandName: "check", abstract: "Validate a configuration.")

    @OptionGroup var file: ConfigurationFile

    @Flag(help: "Only warn of certificates that are out of their time, as a node does.")
    var allowExpired = false

    @Option(help: "Also find ports that instances 1 to N of one host would share.")
    var instance: Int?

    func validate() throws { try RunCommand.checkInstance(instance) }

    func run() async throws {
        var host = host
        // What root may read and take, the service may not.
        let service = file.isPackaged ? ServiceUser() : nil
        host.hiddenFolders = service?.hiddenFolders ?? []
        let user = service.flatMap { $0.act() ? $0 : nil }
        let configuration: Configuration
        do {
            configuration = try file.load(isStrict: !allowExpired, on: host)
        } catch {
            if let user { Console.printError("apus: checked with the rights of \(user.name), as the service runs") }
            throw error
        }
        // A configuration elsewhere may be written for another host, which has other containers and Ingresses.
        if file.isPackaged {
            for fault in await Node.sourceFaults(for: configuration) { Console.printError(fault) }
        }
        Console.print("\(file.path): OK")
    }

    /// The instances that the command line names, or else those that the package's units run with its file.
    private var host: SharedHost {
        // Elsewhere a configuration may be written for another host, or for a port that the present server still has.
        let ports = ListeningPorts(file: file.path, isStrict: file.isPackaged && !allowExpired)
        guard instance != nil || file.isPackaged else { return SharedHost { ports.obstacle(at: $0, for: $1) } }
        let units = SocketUnits()
        var host = SharedHost(
            instances: instance ?? units.highestInstance,
            isFound: instance == nil,
            sockets: units.sockets
        ) { ports.obstacle(at: $0, for: $1) }
        host.datagramSockets = units.datagramNames
        return host
    }

    /// The arguments as written, or as this command has them where they ask for a check like nginx (`-t`, `-t -c FILE`) or
    /// HAProxy (`-c -f FILE`).
    static func arguments(from written: [String]) -> [String] {
        if written.first == "check" { return written.filter { $0 != "-t" } }
        var files: [String] = []
        var isCheck = false
        for word in written {
            switch word {
            case "-t", "-c", "-tc", "-cf": isCheck = true
            case "-f": break
            case _ where word.hasPrefix("-"): return written
            default: files.append(word)
            }
        }
        guard isCheck, written.first?.hasPrefix("-") == true, files.count <= 1 else { return written }
        return ["check"] + files
    }
}
