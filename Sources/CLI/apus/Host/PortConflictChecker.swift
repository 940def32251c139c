import ApusConfiguration
import Base
import ConfigurationReader
import Glibc

/// Checks whether a node could bind an address now, and identifies the process that holds it.
struct PortConflictChecker {
    /// The configuration file being checked.
    ///
    /// A node already running with it is not a conflict.
    let configurationPath: String
    /// Whether a conflict is an error instead of a warning.
    let treatsConflictAsError: Bool

    /// Returns the problem that prevents binding, if any.
    func conflict(at address: Endpoint, for use: LocalMachineInfo.AddressUse) -> ReferencedFileDiagnostic? {
        guard case .ip(let host, let port) = address else { return nil }
        if use == .systemd {
            // Skip listening processes that this user cannot inspect, since one of them may be systemd.
            let others = ListeningProcess.all(listeningOn: address, isUDP: false).filter {
                $0.isPIDKnown && !$0.isSystemd
            }
            return others.first { !$0.isNodeUsingConfiguration(self.configurationPath) }.map {
                self.portInUseProblem(heldBy: $0.displayDescription)
            }
        }
        switch Self.errnoFromTestBind(host, port, isUDP: use == .udp) {
        case EADDRINUSE:
            let holders = ListeningProcess.all(listeningOn: address, isUDP: use == .udp)
            guard let other = holders.first(where: { !$0.isNodeUsingConfiguration(self.configurationPath) }) else {
                return holders.isEmpty ? self.portInUseProblem(heldBy: "another program") : nil
            }
            return self.portInUseProblem(heldBy: other.displayDescription)
        case EACCES where port < 1_024 && getuid() == 0:
            // This check runs with the service user's privileges, so the service could not bind the port either.
            return ReferencedFileDiagnostic(
                "the service may not bind ports below 1024; use a systemd socket unit, and set 'socket' to its "
                    + "FileDescriptorName=",
                isWarning: !self.treatsConflictAsError
            )
        case EAFNOSUPPORT:
            return ReferencedFileDiagnostic(
                "this host does not support IPv6; enable it, or use an IPv4 address such as 0.0.0.0",
                isWarning: !self.treatsConflictAsError
            )
        default: return nil
        }
    }

    private func portInUseProblem(heldBy processDescription: String) -> ReferencedFileDiagnostic {
        ReferencedFileDiagnostic(
            "taken by \(processDescription), so a node cannot start now; stop that process, or choose another port",
            isWarning: !self.treatsConflictAsError
        )
    }

    /// Briefly binds an address without listening, and returns the `errno` or 0.
    private static func errnoFromTestBind(_ host: String, _ port: Int, isUDP: Bool) -> CInt {
        var hints = addrinfo()
        hints.ai_flags = AI_NUMERICHOST | AI_PASSIVE
        hints.ai_socktype = CInt((isUDP ? SOCK_DGRAM : SOCK_STREAM).rawValue)
        var found: UnsafeMutablePointer<addrinfo>?
        guard getaddrinfo(host, "\(port)", &hints, &found) == 0, let info = found?.pointee else { return 0 }
        defer { freeaddrinfo(found) }
        let descriptor = socket(info.ai_family, info.ai_socktype | CInt(SOCK_CLOEXEC.rawValue), 0)
        guard descriptor >= 0 else { return errno }
        defer { close(descriptor) }
        // Set SO_REUSEADDR for TCP, so that connections in TIME_WAIT, which would not stop Apus from listening, are not
        // reported as a conflict.
        var isReused: CInt = isUDP ? 0 : 1
        setsockopt(descriptor, SOL_SOCKET, SO_REUSEADDR, &isReused, socklen_t(MemoryLayout<CInt>.size))
        return Glibc.bind(descriptor, info.ai_addr, info.ai_addrlen) == 0 ? 0 : errno
    }
}
