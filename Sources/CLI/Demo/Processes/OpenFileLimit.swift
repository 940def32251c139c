import Glibc

/// The open file limit of this process and its children.
enum OpenFileLimit {
    /// The descriptors that a demo process needs for connections to and from the others, plus headroom.
    static let requiredDescriptors = 1_024

    /// Raises the soft limit to `requiredDescriptors`, or throws if the hard limit is lower.
    static func raiseIfNeeded() throws(DemoError) {
        var limit = rlimit()
        guard getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit) == 0 else { return }
        guard limit.rlim_cur < rlim_t(requiredDescriptors) else { return }
        let most = limit.rlim_max
        limit.rlim_cur = min(rlim_t(requiredDescriptors), most)
        guard most >= rlim_t(requiredDescriptors), setrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit) == 0
        else {
            throw .fileLimitTooLow(Int(clamping: most))
        }
    }
}
