import ApusConfiguration
import ConfigurationReader

// Imports the `resolver` directive.

extension NginxImporter {
    /// Imports the DNS servers that nginx queries at run time.
    func readResolver(in mainContext: [NginxDirective]) {
        let all = mainContext.withDescendants
        guard let resolver = all.first(where: { $0.name == "resolver" }) else { return }
        // nginx uses `resolver` only for names resolved at run time. It resolves other names at startup with the system
        // resolver.
        let isUsed = all.contains { directive in
            switch directive.name {
            case "server": directive.arguments.contains("resolve")
            case "proxy_pass", "grpc_pass": directive.firstArgument.contains("$")
            default: false
            }
        }
        guard isUsed else {
            diagnostics.add(.unneeded, resolver.text, at: resolver.position, "no backend hostname uses this resolver")
            return
        }
        importedConfig.nameServers = resolver.arguments.filter { !$0.contains("=") }.map { ($0, resolver.origin) }
        let time = resolver.arguments.last { $0.hasPrefix("valid=") }?.dropFirst("valid=".count)
        importedConfig.settings["resolver.interval"] = time.flatMap {
            DirectiveValueConverter.nginxDuration.convert([String($0)])
        }
        if resolver.arguments.contains("ipv6=off") {
            diagnostics.add(.changed, resolver.text, at: resolver.position, "Apus also uses IPv6 addresses of backends")
        }
        for other in all where other.name == "resolver" && other.arguments != resolver.arguments {
            diagnostics.add(.changed, other.text, at: other.position, "Apus uses the first resolver for all names")
        }
    }
}
