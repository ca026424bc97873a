using System.Globalization;
using System.Text;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Tests.Chaos.Nodes;

namespace KvStore.Tests.Chaos.Locks;

/// <summary>All locks of the sequence, and what must hold for each after a fault.</summary>
internal sealed class LockFleet : IAsyncDisposable
{
    private const int ConditionFailed = 4;

    /// <summary>A lease, the extra time that a new primary gives it, and a reserve for a busy machine.</summary>
    private static readonly TimeSpan s_settlesWithin = TimeSpan.FromSeconds(45);

    private readonly KvClient _client;
    private readonly ChaosJournal _journal;
    private readonly TextWriter _log;
    private readonly ContendedLock[] _locks;
    private readonly CancellationTokenSource _stop = new();
    private readonly Task _contenders;
    private int _refusedWrites;

    public LockFleet(int locks, ChaosCluster cluster, KvClient client, string directory, ChaosJournal journal)
    {
        (_client, _journal) = (client, journal);
        _log = TextWriter.Synchronized(new StreamWriter(Path.Combine(directory, "logs", "kvctl-lock.log")) { AutoFlush = true });
        _locks = [.. Enumerable.Range(0, locks).Select(number => new ContendedLock(number, cluster, directory, journal, _log))];
        _contenders = Task.WhenAll(_locks.Select(each => each.RunAsync(_stop.Token)));
    }

    /// <summary>How often a lock was acquired again after its first holder.</summary>
    public int Handovers => _locks.Sum(each => Math.Max(each.Starts - 1, 0));

    public IEnumerable<CommandCopy> Holders => _locks.SelectMany(each => each.Running);

    public string Summary => $"{Handovers} handovers; two copies ran {_locks.Sum(each => each.Overlaps)} times after a pause of the holder, "
        + $"and {_refusedWrites} fenced writes of the old copy were refused";

    /// <summary>Waits until each lock has exactly one copy, whose fenced write succeeds.</summary>
    public Task SettleAsync() => ForEachAsync("has no single copy that can write", async each =>
        await Eventually.HoldsAsync(async () => each.Running is [var only] && await CanWriteAsync(only), s_settlesWithin));

    /// <summary>Waits for the successor of each paused holder, lets the old copy write, and resumes its kvctl, which must end it.</summary>
    public Task ResumeAsync() => ForEachAsync("has no successor of its paused holder, or the resumed holder does not end", async each =>
    {
        if (each.Running.FirstOrDefault(copy => copy.Fault is HolderFault.Pause or HolderFault.Hang) is not { } old) return;
        try
        {
            await Eventually.HoldsAsync(async () => each.Running is [.., var next] && next != old && await CanWriteAsync(next), s_settlesWithin);
            if (old.Fault == HolderFault.Pause) await CheckFencedAsync(each, old);
        }
        finally
        {
            old.Resume();
        }

        await old.Exit.WaitAsync(s_settlesWithin);
    });

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _contenders;
        await _log.DisposeAsync();
        _stop.Dispose();
    }

    private static async Task<bool> CanWriteAsync(CommandCopy copy) => await copy.WriteAsync().WaitAsync(s_settlesWithin) == 0;

    private async Task CheckFencedAsync(ContendedLock contended, CommandCopy old)
    {
        if (await old.WriteAsync().WaitAsync(s_settlesWithin) is not { } status) return;
        var read = await _client.GetAsync(Encoding.UTF8.GetBytes(contended.FencedKey), new ReadOptions(ReadConsistency.Quorum, Timeout: s_settlesWithin));
        var writer = ulong.Parse(read.Value.Span, CultureInfo.InvariantCulture);
        if (status == ConditionFailed && writer > old.Fence) Interlocked.Increment(ref _refusedWrites);
        else _journal.Problem("fencing", $"{contended.Key}: the write of the old copy, {old}, ended with {status}; the record has the token {writer}");
    }

    private Task ForEachAsync(string failure, Func<ContendedLock, Task> step) => Task.WhenAll(_locks.Select(async each =>
    {
        try
        {
            await step(each);
        }
        catch (TimeoutException)
        {
            _journal.Problem("handover", $"after {s_settlesWithin.TotalSeconds} s, {each.Key} {failure}; running: {string.Join(", ", each.Running)}");
        }
    }));
}
