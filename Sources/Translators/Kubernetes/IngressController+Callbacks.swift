package import ApusConfiguration
package import Base
package import ConfigurationReader

extension IngressController {
    /// Callbacks through which the controller reads and updates the running Apus node.
    package struct NodeCallbacks: Sendable {
        /// Returns the node's active configuration as loaded from its configuration file.
        package var fileConfiguration: @Sendable () -> Configuration
        /// Passes Kubernetes endpoints to service discovery as named backend lists.
        ///
        /// Each list replaces the previous one of that name, and a nil value removes it.
        package var supplyBackendLists: @Sendable ([String: [BackendListEntry]?]) -> Void
        /// Applies routes, pools and certificates.
        ///
        /// Returns false if the call must be retried.
        package var applySourceState: @Sendable (DynamicConfigSourceState) async -> Bool
        /// Returns the errors in the active configuration fragments.
        package var diagnostics: @Sendable () -> [DynamicConfigDiagnostic]
        /// Sends a query to one Apus cluster member, or to all, and returns the responses by member name.
        ///
        /// Nil unless cluster traffic is encrypted, because responses may contain Kubernetes Secrets.
        package var queryMembers: (@Sendable (_ query: [UInt8], _ member: String?) async -> [String: [UInt8]])?
        /// This node's name in the Apus cluster.
        package var memberName: String
        /// Receives the failures to save host reservations.
        package var stateFileProblems: StateFileProblems = StateFileProblems()

        package init(
            memberName: String,
            fileConfiguration: @escaping @Sendable () -> Configuration,
            supplyBackendLists: @escaping @Sendable ([String: [BackendListEntry]?]) -> Void,
            applySourceState: @escaping @Sendable (DynamicConfigSourceState) async -> Bool,
            diagnostics: @escaping @Sendable () -> [DynamicConfigDiagnostic]
        ) {
            (
                self.memberName, self.fileConfiguration, self.supplyBackendLists, self.applySourceState,
                self.diagnostics
            ) = (
                memberName, fileConfiguration, supplyBackendLists, applySourceState, diagnostics
            )
        }
    }

    /// Regex and certificate validators, injected because this module does not depend on the modules that implement
    /// them.
    package struct Validators: Sendable {
        /// Returns the error in a PCRE2 regex, if any.
        var checkRegex: @Sendable (String) -> String?
        /// Returns the names that a certificate covers, or nil if it is unusable.
        var certificateHostnames: @Sendable (InMemoryCertificate) -> [String]?
        var isCABundleUsable: @Sendable (_ pem: [UInt8]) -> Bool
        /// Returns the time in Unix seconds at which the next CRL of a client certificate policy expires, if any.
        var nextCRLExpiry: @Sendable (ClientCertificatePolicy) -> Int?
        /// Returns the last Unix second before a certificate becomes valid or expires, if any.
        var nextValidityChange: @Sendable (InMemoryCertificate) -> Int?

        package init(
            checkRegex: @escaping @Sendable (String) -> String?,
            certificateHostnames: @escaping @Sendable (InMemoryCertificate) -> [String]?,
            isCABundleUsable: @escaping @Sendable ([UInt8]) -> Bool,
            nextCRLExpiry: @escaping @Sendable (ClientCertificatePolicy) -> Int?,
            nextValidityChange: @escaping @Sendable (InMemoryCertificate) -> Int?
        ) {
            (self.checkRegex, self.certificateHostnames) = (checkRegex, certificateHostnames)
            (self.isCABundleUsable, self.nextCRLExpiry) = (isCABundleUsable, nextCRLExpiry)
            self.nextValidityChange = nextValidityChange
        }
    }
}
