using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Processes;
using NUnit.Framework;

namespace KvStore.Tests.Releases;

/// <summary>The nodes of a recording, not yet started. They need the recorded ports, so one exists at a time.</summary>
internal sealed class RecordedCluster : IDisposable
{
    /// <summary>The nodes of 0.1.0 have ports from here on, and all later ones from 17,400.</summary>
    public const int FirstReleasePort = 27_400;

    private static readonly SemaphoreSlim s_ports = new(1);

    private readonly Dictionary<string, string> _variables = [];

    /// <param name="isCopy">Whether the nodes notice the copy. Their admission then needs all members.</param>
    public RecordedCluster(string commit, string archive = "data", bool isCopy = false)
    {
        Release = new Release(commit, $"{archive}.tar.gz");
        var port = commit == "1092bb26" || archive == "level-1" ? FirstReleasePort : 17_400;
        Nodes =
        [
            .. Enumerable.Range(1, Directory.GetDirectories(Release.Root, "n?").Length)
                .Select(n => new KvdProcess($"n{n}", Release.Root, _variables) { Port = port + (10 * n) }),
        ];
        foreach (var node in isCopy ? [] : Nodes)
        {
            File.Delete(Path.Combine(node.DataDirectory, "origin"));
            File.SetLastWriteTimeUtc(Path.Combine(node.DataDirectory, "identity"), DateTime.UtcNow);
        }

        s_ports.Wait();
    }

    public Release Release { get; }

    public KvdProcess[] Nodes { get; }

    /// <summary>Sets the nodes' clocks to a minute after the recording, so that nothing has expired since.</summary>
    public void SetClocksBack()
    {
        var clock = ClockShim.For(ClockShim.Build(Release.Root), Release.Root, "all");
        var then = File.GetLastWriteTimeUtc(Release.PathOf("records.jsonl")).AddMinutes(1);
        clock.Set((long)(then - DateTime.UtcNow).TotalMilliseconds);
        foreach (var (name, value) in clock.Environment) _variables[name] = value;
    }

    /// <summary>Runs kvctl at the socket of n1 until it succeeds.</summary>
    public ProcessResult Run(params string[] words) => KvdCluster.Retry(() => Nodes[0].LocalSocket, words);

    public static void AwaitRecords(KvdProcess node, string consistency, List<StoredValue> expected) =>
        Eventually.Holds(
            () => Kvctl.Run(node.LocalSocket, "scan", consistency, "--json"),
            scan => scan.ExitCode == 0 && StoredValue.Parse(scan.Out).SequenceEqual(expected));

    public void Dispose()
    {
        try
        {
            foreach (var node in Nodes) TestContext.Out.WriteLine($"--- {node.Name}\n{node.Log}");
            foreach (var node in Nodes) node.Dispose();
            Release.Dispose();
        }
        finally
        {
            s_ports.Release();
        }
    }
}
