/// Decides when a certificate is renewed; all times are Unix seconds.
extension IssuedCertificate {
    private var lifetime: Int { max(0, notAfter - notBefore) }

    /// The renewal time if the CA suggests none: after two thirds of the lifetime, or half of one under ten days.
    ///
    /// A per-name jitter of up to 5% of the lifetime is subtracted to spread out renewals.
    var defaultRenewalTime: Int {
        let age: Int = lifetime < 10 * 86_400 ? lifetime / 2 : lifetime * 2 / 3
        let jitter: Int = lifetime / 20 * Int(StableHash.hash(name, salt: notAfter) % 1_000) / 1_000
        return notBefore + age - jitter
    }

    /// Limits a renewal time to nine tenths of the lifetime.
    func clampedRenewalTime(_ time: Int) -> Int { min(time, notBefore + lifetime * 9 / 10) }
}
