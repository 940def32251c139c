import ApusConfiguration

extension ImportedConfig.Pool {
    /// Sets `hash_balance_factor` if the pool's algorithm supports it; a factor of 0 means no bound.
    mutating func setHashBalanceFactor(_ percent: String?) {
        guard ["consistent_hash", "maglev"].contains(settings["algorithm"]?.text),
            let percent = percent.flatMap(Int.init), percent > 0
        else { return }
        settings["hash_balance_factor"] = .text("\(percent)")
    }
}
