using KvStore.Tests.Tidy;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl;

/// <summary>What kvctl prints, pinned in Golden/ctl/. KVD_REWRITE_GOLDEN=1 rewrites the files.</summary>
internal static class GoldenFile
{
    public static void Check(string name, string actual) => CheckAt(Path.Combine(Directory(), name), actual);

    /// <summary>Checks a golden file in any folder.</summary>
    public static void CheckAt(string path, string actual)
    {
        if (Environment.GetEnvironmentVariable("KVD_REWRITE_GOLDEN") == "1") File.WriteAllText(path, actual);
        File.Exists(path).ShouldBeTrue($"{path} is missing; KVD_REWRITE_GOLDEN=1 writes it");
        actual.ShouldBe(File.ReadAllText(path), Path.GetFileName(path));
    }

    /// <summary>All golden documents, by file name.</summary>
    public static IEnumerable<string> Documents() => System.IO.Directory.EnumerateFiles(Directory(), "*.json").Order(StringComparer.Ordinal);

    private static string Directory() => Path.Combine(SourceFiles.Root, "KvStore.Tests/Golden/ctl");
}
