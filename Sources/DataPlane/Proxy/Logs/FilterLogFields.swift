import Caching
import Statistics

/// The access log fields that filters set.
struct FilterLogFields {
    var cacheResult: CacheResult?
    var cacheDetail: CacheDetail?
}
