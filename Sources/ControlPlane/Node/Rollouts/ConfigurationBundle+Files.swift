package import ConfigurationReader
package import Rollouts

extension ConfigurationBundle {
    /// Bundles a configuration file and the files that it references by relative path.
    package init(path: String, in environment: any ConfigurationEnvironment) throws(RolloutSource.Failure) {
        let source = try RolloutSource(path: path, in: environment, limits: Self.limits)
        self.init(files: source.files, includePatterns: source.includePatterns)
    }
}
