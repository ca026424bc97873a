using System.Diagnostics;
using System.Text;
using KvStore.Protocol.Messages;
using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Tidy;

namespace KvStore.Tests.Chaos.Coordination;

/// <summary>A Python or Node process that watches the pairs over HTTP, and contends for a lock. Thread-safe.</summary>
/// <param name="runtime">"threads", "asyncio" or "node".</param>
/// <param name="clients">The folder packaging/clients of a checkout.</param>
internal sealed class ScriptClient(string runtime, string clients, SharedLock shared, ChaosJournal journal) : IDisposable
{
    private static readonly string s_script = Path.Combine(SourceFiles.Root, "KvStore.Tests/Chaos/Coordination/service");

    private readonly Dictionary<string, ulong> _shownIndexes = [];
    private volatile string[]? _copy;
    private Process? _process;
    private string? _urls;

    public int Copies { get; private set; }

    public int Locks { get; private set; }

    /// <summary>Starts the process. It is restarted if the nodes have changed, because it learns no new addresses.</summary>
    public async Task UseAsync(string urls)
    {
        if (urls == _urls) return;
        Dispose();
        var (program, extension, last) = runtime == "node" ? ("node", "mjs", clients) : ("python3", "py", runtime);
        var before = Copies;
        _urls = urls;
        _process = Process.Start(new ProcessStartInfo(program, [$"{s_script}.{extension}", urls, WatchLoad.Prefix, shared.Key, last])
        {
            RedirectStandardOutput = true,
            Environment = { ["PYTHONPATH"] = clients, ["PYTHONDONTWRITEBYTECODE"] = "1" },
        })!;
        _process.OutputDataReceived += (_, line) => Take(line.Data?.Split(' '));
        _process.BeginOutputReadLine();
        await Eventually.HoldsAsync(() => Copies > before);
    }

    /// <summary>Describes how the copy differs from the records of a scan; null if it is equal, also in its order.</summary>
    public string? DifferenceTo(IReadOnlyList<ScanRecord> scanned)
    {
        if (_process!.HasExited) return $"it has exited with status {_process.ExitCode}";
        var copy = _copy!;
        var stored = scanned.Select(record => $"{TextOf(record.Key)}={record.Revision}={TextOf(record.Value)}").ToList();
        return copy.SequenceEqual(stored) ? null
            : $"it lacks [{string.Join(' ', stored.Except(copy))}], and has [{string.Join(' ', copy.Except(stored))}]";
    }

    public override string ToString() => $"the {runtime} client of {clients}";

    public void Dispose()
    {
        using var process = _process;
        _process = null;
        process?.Kill();
        process?.WaitForExit();
    }

    private static string TextOf(ReadOnlyMemory<byte> bytes) => Encoding.UTF8.GetString(bytes.Span);

    /// <summary>A line that the end of the process has cut lacks its last word.</summary>
    private void Take(string[]? words)
    {
        if (words is ["copy", .. var records, "end"]) TakeCopy(records);
        if (words is not ["held", var fence, var fromNs, var untilNs, "end"]) return;
        shared.NoteHold(ulong.Parse(fence, null), long.Parse(fromNs, null), long.Parse(untilNs, null));
        Locks++;
    }

    private void TakeCopy(string[] records)
    {
        foreach (var fields in records.Except(_copy ?? []).Select(record => record.Split('=')))
        {
            var (index, shown) = (WireRevision.Parse(fields[1]).Index, _shownIndexes.GetValueOrDefault(fields[0]));

            // A primary whose clock is behind may show an expired record again.
            if (index < shown || (index == shown && !fields[2].EndsWith(WatchLoad.Expires, StringComparison.Ordinal)))
                journal.Problem("watch", $"{this} goes back: it shows {fields[0]} at index {index} after {shown}");
            _shownIndexes[fields[0]] = index;
        }

        _copy = records;
        Copies++;
    }
}
