import ApusConfiguration
import ConfigurationReader

extension TraefikMiddlewareChain {
    /// The middleware types that decide who may send requests, including those that Apus cannot apply.
    static let accessControlMiddlewareTypes: Set<String> = [
        "basicauth", "digestauth", "forwardauth", "ipallowlist", "ipwhitelist", "plugin",
    ]

    /// Makes the route respond 503, and reports the Traefik access control option that Apus cannot apply.
    mutating func blockRoute(
        unsupportedOption option: Option,
        _ configuration: inout ContainerLabelConfiguration,
        remedy: String
    ) {
        route.failsClosed = true
        configuration.reportIgnoredLabel(option.label, "cannot be applied, so its route responds 503; \(remedy)")
    }

    mutating func applyBasicAuth(_ options: [Option], _ configuration: inout ContainerLabelConfiguration) {
        if requestChanges.headers["authorization"] != nil, route.labelSettings.settings["basic_auth"] == nil {
            blockRoute(
                unsupportedOption: options[0],
                &configuration,
                remedy: "change the Authorization header after basicauth"
            )
        }
        defer {
            if route.labelSettings.settings["basic_auth.users"] == nil, !route.failsClosed {
                blockRoute(
                    unsupportedOption: options[0],
                    &configuration,
                    remedy: "list the users in the label basicauth.users"
                )
            }
        }
        for option in options {
            switch option.subkey {
            case "users":
                for user in option.value.commaSeparatedValues {
                    let parts = user.split(separator: ":", maxSplits: 1).map(String.init)
                    guard parts.count == 2 else {
                        blockRoute(
                            unsupportedOption: option,
                            &configuration,
                            remedy: "write NAME:HASH for each user, with $$ for each $ in a compose file"
                        )
                        continue
                    }
                    route.labelSettings.set(
                        ["basic_auth", "users", parts[0]],
                        .text(parts[1]),
                        fromLabel: option.label
                    )
                }
            case "realm":
                route.labelSettings.set(["basic_auth", "realm"], .text(option.value), fromLabel: option.label)
            case "headerfield":
                route.labelSettings.set(["basic_auth", "user_header"], .text(option.value), fromLabel: option.label)
            case "removeheader":
                if option.isTrue {
                    route.labelSettings.append(
                        "authorization",
                        to: ["request_headers", "remove"],
                        fromLabel: option.label
                    )
                }
            case "usersfile":
                blockRoute(
                    unsupportedOption: option,
                    &configuration,
                    remedy: "labels cannot name files; use a users label, or basic_auth on the listener"
                )
            default: blockRoute(unsupportedOption: option, &configuration, remedy: "remove it")
            }
        }
    }

    /// The headers that Traefik sets on an auth request, unless `trustForwardHeader` keeps an existing value.
    private static let traefikAuthRequestHeaders: Set<String> = [
        "x-forwarded-for", "x-forwarded-proto", "x-forwarded-host", "x-forwarded-uri", "x-forwarded-method",
    ]
    /// Headers that Traefik sends to the auth service if `trustForwardHeader` is true, and drops if it is explicitly false.
    ///
    /// In both cases, `authRequestHeaders` does not affect them.
    private static let headersSentToAuthServiceIfTrusted: Set<String> = [
        "x-forwarded-prefix", "x-forwarded-server", "x-real-ip",
    ]

    /// Returns the header and path changes of earlier middlewares that Traefik's `forwardauth` would show the auth service.
    ///
    /// If Apus cannot reproduce a change, the route responds 503.
    private mutating func requestChangesSentToAuthService(
        _ forwardAuthOptions: [Option],
        _ configuration: inout ContainerLabelConfiguration
    )
        -> RequestChangesBeforeForwardAuth
    {
        let trust = forwardAuthOptions.first { $0.subkey == "trustforwardheader" }?.isTrue
        let listed =
            forwardAuthOptions.first { $0.subkey == "authrequestheaders" }?.value.lowercased().commaSeparatedValues
            ?? []
        var seen = RequestChangesBeforeForwardAuth()
        seen.pathSteps = requestChanges.pathSteps
        for (name, value) in requestChanges.headers.sorted(by: { $0.key < $1.key }) {
            let isGenerated =
                Self.traefikAuthRequestHeaders.contains(name) || name == "x-forwarded-port" && trust != nil
            if isGenerated, trust != true { continue }
            var isKept = listed.isEmpty || listed.contains(name)
            if let trust, isGenerated || Self.headersSentToAuthServiceIfTrusted.contains(name) { isKept = trust }
            // Apus cannot reproduce these header changes, because Traefik computes all or part of the value for each auth request.
            let isComputed =
                isGenerated && value.isEmpty || name == "x-forwarded-for"
                || name == "x-forwarded-prefix" && appliedMiddlewareTypes.contains("stripprefix")
            if isComputed || Template(value).hasVariables {
                blockRoute(
                    unsupportedOption: forwardAuthOptions[0],
                    &configuration,
                    remedy: "change the \(name) header after forwardauth"
                )
            }
            seen.setHeader(name, to: isKept ? value : "")
        }
        return seen
    }

    /// Records the request changes made before Traefik's `forwardauth` middleware, so that the auth service sees them.
    ///
    /// If Apus cannot reproduce them, the route responds 503.
    private mutating func recordPreAuthRequestChanges(
        _ forwardAuthOptions: [Option],
        _ configuration: inout ContainerLabelConfiguration
    ) {
        let option = forwardAuthOptions[0]
        let isTrusted = forwardAuthOptions.contains { $0.subkey == "trustforwardheader" && $0.isTrue }
        if let kind = appliedMiddlewareTypes.intersection(["replacepath", "replacepathregex", "stripprefixregex"]).min()
        {
            blockRoute(
                unsupportedOption: option,
                &configuration,
                remedy: "replace the preceding \(kind) with stripprefix or addprefix"
            )
        }
        let changes = requestChangesSentToAuthService(forwardAuthOptions, &configuration)
        if let earlier = route.requestChangesBeforeForwardAuth, earlier != changes {
            blockRoute(unsupportedOption: option, &configuration, remedy: "list the middleware only once")
        }
        // Pass a rewritten Host to the auth service, except with `trustForwardHeader`, where Traefik sends the client's original host.
        if !isTrusted, let host = requestChanges.headers["host"], !host.isEmpty {
            route.labelSettings.set(["forward_auth", "host"], .text(host), fromLabel: option.label)
        }
        route.requestChangesBeforeForwardAuth = changes
    }

    mutating func applyForwardAuth(_ options: [Option], _ configuration: inout ContainerLabelConfiguration) {
        recordPreAuthRequestChanges(options, &configuration)
        if !options.contains(where: { $0.subkey == "address" }) {
            blockRoute(unsupportedOption: options[0], &configuration, remedy: "add forwardauth.address")
        }
        for option in options {
            switch option.subkey {
            case "address":
                guard let match = option.value.wholeMatch(of: #/http:\/\/([A-Za-z0-9._\-]+)(?::([0-9]+))?(\/.*)?/#)
                else {
                    blockRoute(
                        unsupportedOption: option,
                        &configuration,
                        remedy: "the address must name a container, such as http://authelia:9091/api/authz/forward-auth"
                    )
                    continue
                }
                let (host, port) = (String(match.output.1), match.output.2.map(String.init) ?? "80")
                let index = configuration.findOrAddPool(named: "\(host)-\(port)")
                configuration.pools[index].backendServiceName = host
                configuration.setPort(port, ofPoolAt: index, fromLabel: option.label)
                route.labelSettings.set(
                    ["forward_auth", "pool"],
                    .text(configuration.pools[index].name),
                    fromLabel: option.label
                )
                let path = match.output.3.map(String.init) ?? "/"
                route.labelSettings.set(["forward_auth", "path"], .text(path), fromLabel: option.label)
            case "authresponseheaders": setCommaSeparatedList(at: ["forward_auth", "copy_headers"], from: option)
            case "authrequestheaders": setCommaSeparatedList(at: ["forward_auth", "send_headers"], from: option)
            // Ignore this Traefik option here, because Apus configures trusted proxies on the listener.
            case "trustforwardheader": break
            // Ignore Traefik's size limits: Apus has its own limit for the auth service's response, and sends it no request body.
            case "maxresponsebodysize", "maxbodysize": break
            case "forwardbody" where !option.isTrue, "preserverequestmethod" where !option.isTrue: break
            case "addauthcookiestoresponse", "preservelocationheader", "headerfield":
                configuration.warnOfTraefikDifference(option.label, "this forwardauth option has no effect; remove it")
            default: blockRoute(unsupportedOption: option, &configuration, remedy: "remove it")
            }
        }
    }

    mutating func applyIPAllowList(_ options: [Option], _ configuration: inout ContainerLabelConfiguration) {
        // If the Traefik rule is invalid, block the route, or its requests would fall through to an unrestricted route
        // of the container.
        if route.hasInvalidMatch { route.failsClosed = true }
        for option in options {
            let networks = option.value.commaSeparatedValues
            if allowedClients?.label == option.label { continue }
            if option.subkey == "sourcerange", allowedClients == nil, match.clientAddressCondition == nil,
                !networks.isEmpty
            {
                allowedClients = (networks, option.label)
            } else {
                blockRoute(
                    unsupportedOption: option,
                    &configuration,
                    remedy: "list all allowed networks in a single 'sourcerange' label"
                )
            }
        }
    }

    mutating func applyRateLimit(_ options: [Option], _ configuration: inout ContainerLabelConfiguration) {
        // An average of 0 turns the limit off.
        if options.contains(where: { $0.subkey == "average" && $0.value == "0" }) { return }
        route.labelSettings.set(["rate_limit", "key"], "client_ip", fromLabel: options[0].label)
        for option in options {
            switch option.subkey {
            case "average":
                route.labelSettings.set(["rate_limit", "requests"], .text(option.value), fromLabel: option.label)
            case "burst":
                route.labelSettings.set(["rate_limit", "burst"], .text(option.value), fromLabel: option.label)
            case "period":
                route.labelSettings.set(["rate_limit", "per"], .text(option.duration), fromLabel: option.label)
            case "sourcecriterion.requestheadername":
                route.labelSettings.set(["rate_limit", "key", "header"], .text(option.value), fromLabel: option.label)
            case "sourcecriterion.requesthost":
                if option.isTrue { route.labelSettings.set(["rate_limit", "key"], "${host}", fromLabel: option.label) }
            default:
                configuration.reportIgnoredLabel(
                    option.label,
                    "is not supported: clients are identified by IP address; remove it"
                )
            }
        }
    }

    mutating func setCommaSeparatedList(at path: [String], from option: Option) {
        route.labelSettings.set(
            path,
            .list(option.value.commaSeparatedValues.map { .text($0) }),
            fromLabel: option.label
        )
    }
}
