import ApusConfiguration
import ConfigurationReader

extension TraefikMiddlewareChain {
    /// A redirect status that preserves the request method, as in Traefik.
    private static func redirectStatus(_ options: [Option]) -> Setting {
        options.contains { $0.subkey == "permanent" && $0.isTrue } ? "308" : "307"
    }

    mutating func applyRedirectScheme(_ options: [Option]) {
        prependRoute { keys in
            for option in options where ["scheme", "port"].contains(option.subkey) {
                keys.set(["redirect", option.subkey], .text(option.value), fromLabel: option.label)
            }
            keys.set(["redirect", "status"], Self.redirectStatus(options), fromLabel: options[0].label)
        }
    }

    /// Converts `redirectregex` to a redirect if it changes only the scheme, host and path prefix.
    mutating func applyRedirectRegex(_ options: [Option], _ configuration: inout ContainerLabelConfiguration) {
        guard let regex = options.first(where: { $0.subkey == "regex" }),
            let replacement = options.first(where: { $0.subkey == "replacement" })
        else { return }
        let hosts = match.hosts.filter { !$0.hasPrefix("*") }
        guard let change = RegexRedirect(regex.value, replacement.value),
            let host = change.sourceHost ?? hosts.first(where: { $0.hasPrefix("www.") }),
            !Template(change.targetHost + change.addedPathPrefix).hasVariables
        else {
            configuration.reportIgnoredLabel(
                regex.label,
                "cannot be converted to an Apus redirect; use labels such as apus.route.redirect.host"
            )
            return
        }
        guard hosts.isEmpty || hosts.contains(host) else { return }
        var match = match
        match.hosts = [host]
        prependRoute(for: match) { keys in
            let target = change.targetHost.isEmpty ? String(host.dropFirst("www.".count)) : change.targetHost
            keys.set(["redirect", "scheme"], .text(change.scheme), fromLabel: replacement.label)
            // Omit an unchanged host, so that the redirect changes only the scheme and does not loop for requests that already use it.
            if target != host { keys.set(["redirect", "host"], .text(target), fromLabel: replacement.label) }
            if !change.addedPathPrefix.isEmpty {
                keys.set(["redirect", "path"], .text(change.addedPathPrefix + "${path}"), fromLabel: replacement.label)
            }
            keys.set(["redirect", "status"], Self.redirectStatus(options), fromLabel: regex.label)
        }
    }
}

/// A `redirectregex` pattern and replacement in one of the common forms.
private struct RegexRedirect {
    /// The host that is redirected; nil selects the first host in the router's rule that begins with `www.`.
    var sourceHost: String?
    var scheme: String
    /// The new host; empty to strip `www.`.
    var targetHost: String
    /// The prefix added to the path.
    var addedPathPrefix: String

    /// Parses a `redirectregex` pattern and replacement; nil if they are not in a supported form.
    init?(_ regex: String, _ replacement: String) {
        guard regex.utf8.count <= 512,
            let old = regex.wholeMatch(
                of: #/\^?(\()?(?:\?:)?https?\??\)?:\/\/([A-Za-z0-9.\\\-]+)(\/\??)?\((\/)?\.[*+]\)\$?/#
            ),
            let new = replacement.wholeMatch(of: #/(https?):\/\/([A-Za-z0-9.\-]*)((?:\/[^$\/]+)*)(\/)?\$\{?([0-9])\}?/#)
        else { return nil }
        // If the regex captures the scheme, as in `(https?)`, that is group 1, and the rest of the URL is group 2.
        let isGroup = old.output.1 != nil && !regex.contains("(?:http")
        guard new.output.5 == (isGroup ? "2" : "1") else { return nil }
        let written = old.output.2.filter { $0 != "\\" }
        scheme = String(new.output.1)
        targetHost = String(new.output.2)
        addedPathPrefix = String(new.output.3)
        if written == "www." {
            // In `^https?://www\.(.*)`, the group captures the rest of the host too, so the replacement must not add a host or path.
            guard targetHost.isEmpty, addedPathPrefix.isEmpty, old.output.3 == nil, new.output.4 == nil else {
                return nil
            }
        } else {
            guard !targetHost.isEmpty, !written.hasSuffix(".") else { return nil }
            sourceHost = written.lowercased()
        }
    }
}
