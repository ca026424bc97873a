using KvStore.Tests.Tidy;
using NUnit.Framework;

namespace KvStore.Tests.Daemon.Backup;

/// <summary>The rclone from conda-forge, which packaging/dependencies.sh installs. It also has an S3 server.</summary>
internal static class CurrentRclone
{
    /// <summary>Returns its path, or skips the test.</summary>
    public static string Require()
    {
        var path = Path.Combine(SourceFiles.Root, "out/tools/rclone/bin/rclone");
        if (!File.Exists(path)) Assert.Ignore("out/tools/rclone/bin has no current rclone, which micromamba installs");
        return path;
    }
}
