import ApusConfiguration
import Testing

@testable import Kubernetes

@Suite("The offline review of Ingresses") struct ReviewTests {
    private static let denial = "server-snippet: 'deny 192.0.2.1;'"

    private func review(class name: String = "nginx", _ objects: String...) -> IngressCompatibilityChecker.Review {
        let rules = "rules: [{host: a.test, http: {paths: [{backend: {service: {name: w, port: {number: 80}}}}]}}]"
        let ingress =
            "{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: a}, spec: {ingressClassName: \(name), \(rules)}}"
        var checker = IngressCompatibilityChecker()
        let text = ([ingress] + objects).joined(separator: "\n---\n")
        #expect(checker.addManifestsReturningErrors(Array(text.utf8), file: "a.yaml") == [])
        return checker.review { _ in nil }
    }

    private func configMap(_ name: String, _ data: String) -> String {
        "{kind: ConfigMap, metadata: {name: \(name)}, data: {\(data)}}"
    }

    @Test func everyConfigMapOfAControllerCounts() {
        let review = review(
            configMap("ingress-nginx-controller", ""),
            configMap("internal", Self.denial),
            configMap("kube-root-ca.crt", "ca.crt: a"),
            configMap("shop-nginx", "nginx.conf: a"),
            configMap("shop", "color: red")
        )
        #expect(review.configMaps.map(\.name) == ["default/ingress-nginx-controller", "default/internal"])
        #expect(review.configMaps.map(\.hasErrors) == [false, true] && review.ingresses.map(\.hasErrors) == [true])
        #expect(self.review().configMaps == [] && self.review().ingresses.map(\.diagnostics) == [[]])
    }

    @Test(
        arguments: [
            ("public", "k8s.io/ingress-nginx", nil, true), ("public", nil, "add the IngressClass", true),
            ("public", "k8s.io/internal-ingress-nginx", "kubernetes.controller", true),
            ("nginx", "nginx.org/ingress-controller", "another controller", false),
            ("alb", "ingress.k8s.aws/alb", "another controller", false),
        ] as [(String, String?, String?, Bool)]
    )
    func theControllerOfAClassDecides(name: String, controller: String?, warning: String?, isChecked: Bool) {
        let object = controller.map { "{kind: IngressClass, metadata: {name: \(name)}, spec: {controller: \($0)}}" }
        let finding = review(class: name, object ?? "", configMap("a", Self.denial)).ingresses[0]
        #expect(finding.hasErrors == isChecked)
        #expect(
            finding.diagnostics.filter(\.isWarning).map { $0.message.contains(warning ?? "") }
                == (warning == nil ? [] : [true])
        )
    }

    private func ingress(in namespace: String, path: String, annotations: String = "") -> String {
        let paths = "[{path: \(path), backend: {service: {name: w, port: {number: 80}}}}]"
        let metadata = "{name: a, namespace: \(namespace), annotations: {\(annotations)}}"
        let spec = "{ingressClassName: nginx, rules: [{host: a.test, http: {paths: \(paths)}}]}"
        return "{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: \(metadata), spec: \(spec)}"
    }

    @Test func sharedHostsAreListedExceptForSolvers() {
        let solver = ingress(in: "certs", path: "/.well-known/acme-challenge/t")
        #expect(review(solver).sharedHosts == [:])
        let shared = review(solver, ingress(in: "staging", path: "/login"))
        #expect(shared.sharedHosts == ["a.test": ["default", "staging"]])
        #expect(shared.ingresses.filter(\.hasErrors).map(\.name) == ["staging/a"])
    }

    @Test(arguments: [
        ("configuration-snippet: 'proxy_cookie_flags ~ secure;'", true),
        (#"proxy-cookie-path: '/ "/; Secure"'"#, true), ("configuration-snippet: 'gzip off;'", false),
    ])
    func aLostProtectionIsMarked(annotation: String, isLost: Bool) {
        let object = ingress(in: "default", path: "/", annotations: IngressAnnotations.annotationPrefix + annotation)
        let finding = review(object).ingresses[0]
        #expect(finding.losesProtection == isLost && finding.diagnostics.map(\.isWarning) == [true])
    }

    @Test func aHeaderRemovalInTheConfigMapIsALostProtection() {
        let review = review(configMap("a", "http-snippet: 'proxy_hide_header X-Secret;'"))
        #expect(review.configMaps.map(\.losesProtection) == [true])
    }

    @Test func anUnrelatedConfigMapIsNotTheControllers() {
        #expect(review(configMap("shop", "color: red")).configMaps == [])
    }

    @Test(arguments: [
        ("use-forwarded-headers: 'true', forwarded-for-header: CF-Connecting-IP", ["client_ip_header"]),
        ("use-forwarded-headers: 'true', forwarded-for-header: X-Forwarded-For", []),
        ("enable-real-ip: 'true'", ["X-Forwarded-Proto"]),
    ])
    func widerTrustIsReported(keys: String, hints: [String]) {
        let found = review(configMap("a", "proxy-real-ip-cidr: 10.0.0.1, \(keys)")).configMaps[0].diagnostics
        #expect(found.count == hints.count && zip(found, hints).allSatisfy { $0.message.contains($1) })
    }

    @Test(arguments: [("", 0), (", proxy-real-ip-cidr: 0.0.0.0/0", 1), (", proxy-real-ip-cidr: 10.0.0.0/8", 0)])
    func trustInEveryAddressIsAnAdvisory(networks: String, count: Int) {
        let found = review(configMap("a", "use-forwarded-headers: 'true'\(networks)")).configMaps[0].diagnostics
        #expect(found.count == count && found.allSatisfy { $0.isAdvisory && $0.message.contains("proxy-real-ip-cidr") })
    }
}
