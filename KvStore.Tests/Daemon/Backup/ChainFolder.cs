using KvStore.Daemon.Backup;
using KvStore.Daemon.Ctl;
using KvStore.Tests.Daemon.Ctl;
using KvStore.Tests.SnapshotFiles;
using Shouldly;

namespace KvStore.Tests.Daemon.Backup;

/// <summary>A temporary directory of chains of the cluster 9. The key k has the log index of each file.</summary>
internal sealed class ChainFolder : IDisposable
{
    private uint _index;
    private SnapshotChain _chain = null!;
    private int _increments;

    public string Path { get; } = Directory.CreateTempSubdirectory("kvd-chains-").FullName;

    /// <param name="clock">A time of day on 1 January 2020, in UTC.</param>
    public static long Ms(string clock) => DateTimeOffset.Parse(At(clock), null).ToUnixTimeMilliseconds();

    /// <inheritdoc cref="Ms"/>
    public static string At(string clock) => $"2020-01-01T{clock}Z";

    /// <summary>Changes a byte of the records, and keeps the modification time.</summary>
    public static void Rot(string file)
    {
        var (bytes, modified) = (File.ReadAllBytes(file), File.GetLastWriteTimeUtc(file));
        bytes[bytes.AsSpan().IndexOf("payload"u8)] ^= 1;
        File.WriteAllBytes(file, bytes);
        File.SetLastWriteTimeUtc(file, modified);
    }

    public string PathOf(string name) => System.IO.Path.Combine(Path, name);

    public string Snapshot(string clock) => Snapshot(Ms(clock));

    public string Snapshot(long timeMs)
    {
        _chain = new SnapshotChain(PathOf(SnapshotDirectory.NameAt(DateTime.UnixEpoch.AddMilliseconds(timeMs))));
        _increments = 0;
        return Write(_chain.SnapshotPath, previous: 0, timeMs);
    }

    public string Increment(string clock) => Increment(Ms(clock));

    public string Increment(long timeMs)
    {
        Directory.CreateDirectory(_chain.IncrementsPath);
        return Write($"{_chain.IncrementsPath}/{ChainFile.NameOf(++_increments, timeMs)}", _index, timeMs);
    }

    public Task<CtlRun> RunAsync(string command, params string[] options) =>
        CtlRun.OfAsync(["snapshot", command, Path, .. options]);

    /// <summary>Returns the log index of the restore point that --at chooses.</summary>
    public async Task<string?> ChosenAsync(string at)
    {
        var run = await RunAsync("export", "k", "--at", at);
        run.Code.ShouldBe(ExitCode.Done, run.Error);
        return run.Document.GetProperty("value").GetProperty("utf8").GetString();
    }

    public void Dispose() => Directory.Delete(Path, recursive: true);

    private string Write(string file, uint previous, long timeMs)
    {
        File.WriteAllBytes(file, SampleSnapshots.Link(++_index, previous, timeMs, ("k", $"{_index}"), ("p", "payload")));
        return file;
    }
}
