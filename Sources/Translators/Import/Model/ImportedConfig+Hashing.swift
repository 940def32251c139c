import ApusConfiguration
import ConfigurationReader

extension ImportedConfig.Pool {
    /// Spreads the requests that lack the hash key, as other proxies do, by making the key a list.
    ///
    /// With a single key, Apus would hash their client address.
    mutating func spreadRequestsWithoutHashKey() {
        guard let key = settings["hash_key"],
            !["path", "${path}", "${host}", "${client_ip}"].contains(where: (key.text ?? "").hasPrefix)
        else { return }
        settings["hash_key"] = .list(key.elements)
    }

    /// Sets `hash_balance_factor` if the pool's algorithm supports it; a factor of 0 means no bound.
    mutating func setHashBalanceFactor(_ percent: String?) {
        guard ["consistent_hash", "maglev"].contains(settings["algorithm"]?.text),
            let percent = percent.flatMap(Int.init), percent > 0
        else { return }
        settings["hash_balance_factor"] = .text("\(percent)")
    }
}
