import ApusConfiguration
import Base
import ConfigurationReader
import Control
import Glibc
import Import

/// Reads the host's systemd unit files to find the enabled Apus instances and the sockets that systemd opens for them.
struct SystemdSocketUnits {
    /// The unit directories, in increasing order of precedence.
    static let standardDirectories = ["/usr/lib/systemd/system", "/run/systemd/system", "/etc/systemd/system"]
    /// The listen addresses of the socket units that ship with Apus, assumed if those units are not installed.
    private static let defaultAddressesBySocketName: [String: [Endpoint]] = [
        "http": [.ip("::", port: 80)],
        "https": [.ip("::", port: 443)],
        "health": [.ip("::", port: 9_902)],
    ]
    private static let maxUnitFileSize = 65_536

    private let unitDirectories: [String]

    init(in directories: [String] = Self.standardDirectories) {
        self.unitDirectories = directories
    }

    /// The highest instance number among the enabled `apus@` units, or 1 if none is enabled.
    var highestEnabledInstance: Int { self.enabledInstances.max() ?? 1 }

    /// The instance numbers of the enabled `apus@` units.
    var enabledInstances: [Int] {
        self.unitDirectories.flatMap {
            HostConfigurationEnvironment().paths(matching: "\($0)/apus.target.wants/apus@*.service")
        }
        .compactMap { path in
            path.split(separator: "@").last.flatMap { Int($0.dropLast(".service".count)) }
        }
        .filter { RunCommand.instanceNumbers.contains($0) }
    }

    /// This host's configuration paths and systemd sockets, for `apus import`; nil unless Apus is installed as a systemd service.
    var deploymentMachineForImport: DeploymentMachine? {
        guard access("/run/systemd/system", F_OK) == 0, self.hasUnit("apus@.service") else { return nil }
        return DeploymentMachine(
            configurationFiles: [ConfigurationFileArguments.defaultPath, "/usr/share/apus/apus.yaml"],
            systemdSocketsByName: self.streamAddressesBySocketName
        )
    }

    private func hasUnit(_ unit: String) -> Bool {
        self.unitDirectories.contains { !HostConfigurationEnvironment().paths(matching: "\($0)/\(unit)").isEmpty }
    }

    /// The addresses of stream sockets, by file descriptor name.
    var streamAddressesBySocketName: [String: [Endpoint]] {
        Self.defaultAddressesBySocketName.merging(self.addressesBySocketName(forDirective: "ListenStream")) { $1 }
            .filter { $0.key != "https" || !self.isDisabled("apus-https.socket") }
    }

    /// The names of the UDP sockets that systemd opens for Apus; nil if the Apus units are not installed.
    var datagramSocketNames: Set<String>? {
        self.hasUnit("apus@.service") ? Set(self.addressesBySocketName(forDirective: "ListenDatagram").keys) : nil
    }

    /// Whether `unit` is the optional HTTPS or HTTP/3 socket unit and is installed but not enabled, so that it holds no port.
    private func isDisabled(_ unit: String) -> Bool {
        ["apus-https.socket", "apus-http3.socket"].contains(unit) && self.hasUnit(unit)
            && !self.hasUnit("sockets.target.wants/\(unit)")
    }

    /// Returns the addresses of a directive such as `ListenStream`, by socket name.
    private func addressesBySocketName(forDirective key: String) -> [String: [Endpoint]] {
        var paths: [String: String] = [:]
        for directory in self.unitDirectories {
            for path in HostConfigurationEnvironment().paths(matching: "\(directory)/*.socket") {
                paths[String(path.dropFirst(directory.count + 1))] = path
            }
        }
        var found: [String: [Endpoint]] = [:]
        for (unit, path) in paths where !self.isDisabled(unit) {
            // Drop-ins apply after the unit, sorted by name.
            let dropIns = self.unitDirectories.flatMap {
                HostConfigurationEnvironment().paths(matching: "\($0)/\(unit).d/*.conf")
            }
            .sorted { ($0.split(separator: "/").last ?? "") < ($1.split(separator: "/").last ?? "") }
            var name = unit
            var endpoints: [Endpoint] = []
            for line in ([path] + dropIns).flatMap(Self.lines(of:)) {
                if let value = Self.value(of: "FileDescriptorName", in: line) { name = value.isEmpty ? unit : value }
                guard let value = Self.value(of: key, in: line) else { continue }
                if value.isEmpty {
                    endpoints = []
                } else {
                    endpoints += [Self.parseListenAddress(value)].compactMap { $0 }
                }
            }
            if !endpoints.isEmpty { found[name, default: []] += endpoints }
        }
        return found
    }

    private static func lines(of path: String) -> [Substring] {
        guard let bytes = try? HostConfigurationEnvironment().readFile(at: path), bytes.count <= self.maxUnitFileSize
        else { return [] }
        return String(decoding: bytes, as: UTF8.self).split(whereSeparator: \.isNewline)
    }

    /// The value in a line such as `ListenStream=80`; nil for another line.
    private static func value(of key: String, in line: Substring) -> String? {
        let parts = line.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
        guard parts.count == 2, parts[0].filter({ $0 != " " }) == key else { return nil }
        return String(parts[1].drop { $0 == " " }.prefix { $0 != " " && $0 != "\r" })
    }

    /// Parses a listen address.
    ///
    /// A bare port means all addresses.
    private static func parseListenAddress(_ value: String) -> Endpoint? {
        if let port = Int(value) { return (1...65_535).contains(port) ? .ip("::", port: port) : nil }
        return value.hasPrefix("/") ? .unix(value) : Endpoint(text: value)
    }
}
