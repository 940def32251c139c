import Base
import ConfigurationReader

// Imports `if` blocks.

extension NginxImporter {
    /// Translates an nginx `if` block into routing steps, and adds the variables that it sets to the scope.
    ///
    /// `laterDirectives` has the directives after the block. They also run for matching requests if the block only changes
    /// settings.
    func ifBlockSteps(
        _ directive: NginxDirective,
        followedBy laterDirectives: [NginxDirective],
        in scope: inout NginxScope,
        location: NginxLocation?
    ) -> [RoutingTreeNode] {
        if let steps = steps(forMissingFileTest: directive, in: scope, location: location) {
            return stepsFollowing(missingFileTest: directive, in: scope, location: location)
                + requiringAuth(denySteps(in: scope) + steps, in: scope)
        }
        // php-fpm itself responds with 404 for a script that does not exist.
        if directive.testsScriptExistence, location?.fastCGIPass != nil { return [] }
        if scope.serverRunsScripts, routesByRequestedFile(directive, in: scope) {
            let advice: String =
                "this file test may decide which script runs: replace it with try_files and import again"
            return [.route(.constant(true), .notImplemented(diagnostics.add(.returns501, directive.origin, advice)))]
        }
        let block = directive.block ?? []
        let when =
            translateFileTest(directive, in: scope)
            ?? NginxConditionTranslator.translateIfCondition(directive, in: scope)
        var inner = scope.entering(block)
        let comments = reportUnsupportedDirectives(block)
        let outerGroups = scope.captureGroups
        if let found = NginxConditionTranslator.captureGroups(of: directive, in: scope) {
            inner.captureGroups = found.groups
            if let expression = NginxConditionTranslator.conditionTokens(of: directive)?.last {
                inner.defineVariables(forNamedGroupsIn: expression, matchedAgainst: found.key)
            }
        }
        scope.captureGroups = inner.captureGroups
        for set in block where set.name == "set" { scope.applySetDirective(set, when: when) }
        scope.captureGroups = outerGroups
        guard when != .constant(false) else { return [] }
        var steps = rewritePhaseSteps(block, in: &inner, location: location)
        if !steps.isOver, Self.hasDirectivesBeyondRewritePhase(block) {
            // An `if` block without its own content handler uses the location's handler, with the block's settings.
            let own = Self.hasContentHandler(block) ? block : location?.directive.block ?? block
            let isOn = block.contains { $0.name == "break" }
            let later = rewritePhaseSteps(isOn ? [] : laterDirectives, in: &inner, location: location)
            steps.steps += later.steps
            if !later.isOver { steps.steps += contentSteps(of: own, in: inner, location: location) }
        }
        guard !steps.steps.isEmpty else { return [] }
        let restricts = steps.steps.contains {
            if case .route(_, let route) = $0 { route.deniesRequests } else { false }
        }
        guard when.hasUnknownCondition else {
            return [
                .group(
                    restricts ? ignoringNameCase(in: when) : when,
                    Self.addingComments(to: steps.steps, comments: comments)
                )
            ]
        }
        // The `if` condition cannot be translated, so deny or respond with 501 to every request that it might match.
        let advice = "unsupported condition: add a route with an equivalent 'match'"
        let comment = diagnostics.add(restricts ? .denied : .returns501, directive.text, at: directive.position, advice)
        let responses =
            restricts
            ? Self.addingComments(to: steps.steps, comments: [comment])
            : [.route(.constant(true), .notImplemented(comment))]
        return [.group(when, responses)]
    }

    /// Whether an `if` tests a file whose name depends on the request, and may change where the request goes.
    private func routesByRequestedFile(_ directive: NginxDirective, in scope: NginxScope) -> Bool {
        fileTest(of: directive, in: scope)?.file.contains("$") == true
            && directive.descendants.contains {
                ["rewrite", "return", "break", "set", "root"].contains($0.name)
                    || Self.contentHandlerDirectives.contains($0.name)
            }
    }

    /// Extends a denial to the other spellings of its argument and cookie names, whose case nginx ignores.
    private func ignoringNameCase(in denial: ConditionExpression) -> ConditionExpression {
        denial.replacingTests { test, isPositive in
            let (key, name): (String, String)
            switch test.subject {
            case .query(let argument) where isPositive: (key, name) = ("${query}", argument)
            case .cookie(let cookie) where isPositive: (key, name) = ("${header:cookie}", cookie)
            default: return nil
            }
            let regex: String = "(?:^|[&;, ])(?!\(name)=)(?i:\(name)) *="
            let map: String = generatedMaps.registerMap(
                key: key,
                matching: regex,
                value: "1",
                preferredName: "other-case-\(name)"
            )
            return .any([.condition(test), .condition(.map(map), [.anything])])
        }
    }

    /// Whether a block has a directive that serves requests.
    static func hasContentHandler(_ block: [NginxDirective]) -> Bool {
        block.contains { contentHandlerDirectives.contains($0.name) }
    }

    /// The nginx directives that produce a location's response, such as `proxy_pass`.
    static let contentHandlerDirectives: Set = [
        "proxy_pass", "grpc_pass", "fastcgi_pass", "uwsgi_pass", "scgi_pass", "memcached_pass", "empty_gif",
        "random_index", "dav_methods", "image_filter", "perl", "js_content", "content_by_lua_block",
        "content_by_lua_file", "stub_status", "api", "status",
    ]

    /// Whether an `if` contains more than rewrite-phase directives.
    private static func hasDirectivesBeyondRewritePhase(_ block: [NginxDirective]) -> Bool {
        let others: Set = ["set", "break", "return", "rewrite", "if", "access_log", "error_log", "root", "limit_rate"]
        return block.contains { directive in
            guard !others.contains(directive.name) else { return false }
            return switch NginxDirectiveTable.rule(for: directive.name)?.resolved(forArguments: directive.arguments) {
            case .handled, .mappedKey, .denied: true
            default: false
            }
        }
    }

    /// The nginx variables that expand to the path of the requested file.
    static let variablesForRequestedFilePath: Set = [
        "$request_filename", "$document_root$uri", "$document_root/$uri", "$document_root$request_uri",
    ]

    /// Translates an `if` that tests for a missing file as if it were `try_files`.
    ///
    /// Returns nil for other conditions.
    private func steps(forMissingFileTest directive: NginxDirective, in scope: NginxScope, location: NginxLocation?)
        -> [RoutingTreeNode]?
    {
        let hasLocations = scope.serverScope.enclosingBlocks.last?.contains { $0.name == "location" } ?? false
        guard let words = NginxConditionTranslator.conditionTokens(of: directive), words.count == 2,
            ["!-e", "!-f"].contains(words[0]),
            Self.variablesForRequestedFilePath.contains(words[1]), location != nil || !hasLocations,
            !Self.hasContentHandler(location?.directive.block ?? [])
        else { return nil }
        let block = directive.block ?? []
        let tryPaths = words[0] == "!-e" ? ["$uri", "$uri/"] : ["$uri"]
        func scopeWithTryFiles(_ last: String) -> NginxScope {
            scope.entering([
                NginxDirective(name: "try_files", arguments: tryPaths + [last], position: directive.position)
            ])
        }
        if Self.hasContentHandler(block) {
            let next = contentSteps(of: block, in: scope.entering(block), location: location)
            return staticFileSteps(in: scopeWithTryFiles("@next"), location: location, fallbackSteps: next)
        }
        guard let rewrite = block.first(where: { $0.name == "rewrite" }), rewrite.arguments.count > 1,
            !["redirect", "permanent"].contains(rewrite.arguments.last)
        else { return nil }
        let page = rewrite.arguments[1].prefix { $0 != "?" }
        guard page.hasPrefix("/"), !page.contains("$") else { return nil }
        if hasAccessRules(in: scope, missingFrom: scope.scope(for: String(page))) {
            reportBehaviorDifference(directive, "in Apus, this location's access rules apply to missing files too")
        }
        return staticFileSteps(in: scopeWithTryFiles(String(page)), location: location)
    }

    /// The routing steps for the directives after a test for a missing file, which nginx runs before it serves a file.
    private func stepsFollowing(missingFileTest test: NginxDirective, in scope: NginxScope, location: NginxLocation?)
        -> [RoutingTreeNode]
    {
        let following: [NginxDirective] = (scope.enclosingBlocks.last ?? []).drop { $0 != test }.filter {
            $0.name != "if" || !["!-e", "!-f"].contains(NginxConditionTranslator.conditionTokens(of: $0)?.first)
        }
        var scope: NginxScope = scope
        let steps: [RoutingTreeNode] = rewritePhaseSteps(following, in: &scope, location: location).steps
        if !steps.isEmpty {
            reportBehaviorDifference(test, "in Apus, the directives after this test apply to missing files too")
        }
        return steps
    }

    /// The operator of a file test, such as `!-f`, and the file's name; nil for other conditions and for denials of existing files.
    private func fileTest(of directive: NginxDirective, in scope: NginxScope) -> (test: String, file: String)? {
        guard let words = NginxConditionTranslator.conditionTokens(of: directive), words.count == 2,
            words[0].contains(compiledOnce(#/^!?-[fdex]$/#)), !directive.deniesExistingFiles
        else {
            return nil
        }
        let root =
            scope.lastDirective("root").map { RouteMatchBuilder.withoutTrailingSlash(resolvePath($0.firstArgument)) }
            ?? "$document_root"
        let file =
            scope.uniqueExpansion(words[1])?.replacing(compiledOnce(#/\$\{?document_root\}?/#)) { _ in root }
            ?? words[1]
        return (words[0], file)
    }

    /// Translates a file test such as `-f`.
    ///
    /// Returns nil for other conditions, and if assuming that the file is missing would expose it.
    private func translateFileTest(_ directive: NginxDirective, in scope: NginxScope) -> ConditionExpression? {
        guard let (test, file) = fileTest(of: directive, in: scope) else { return nil }
        let dependsOnRequest = file.contains("$")
        if dependsOnRequest, !test.hasPrefix("!"), file.contains("remote_addr") { return nil }
        if !dependsOnRequest, file.hasPrefix("/"), !test.hasSuffix("x") {
            diagnostics.addGeneral("file_exists does not distinguish files from directories.")
            let exists: ConditionExpression = .condition(.fileExists(file), [.anything])
            return test.hasPrefix("!") ? .not(exists) : exists
        }
        let advice =
            dependsOnRequest
            ? (internalRedirectDepth > 0 ? "after an internal redirect, " : "")
                + "this file test is not supported: the file is assumed to be missing"
            : "the file test is evaluated once, at import: add a route manually if the file is created"
        reportBehaviorDifference(
            directive,
            advice,
            losesProtection: directive.hasProtection && !(dependsOnRequest && test.hasPrefix("!"))
        )
        let exists = !dependsOnRequest && (try? environment.readFile(at: file)) != nil
        return .constant(exists != test.hasPrefix("!"))
    }
}
