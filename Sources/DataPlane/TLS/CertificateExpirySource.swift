package import Base

/// Watched files that contain certificates or CRLs, which expire.
package protocol CertificateExpirySource: ReloadableFromFiles {
    /// Returns warnings, with remedies, for anything close to expiry at `now`, in Unix seconds.
    func expiryWarnings(at now: Int) -> [String]
}
