using KvStore.Core.Primitives;
using KvStore.Protocol.Client;
using KvStore.Tests.Chaos.Load;
using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Releases;
using KvStore.Tests.Tidy;

namespace KvStore.Tests.Chaos.Coordination;

/// <summary>The watchers, counters and lock contenders of an ordinary run. Each kind has clients that route, and one that uses a single node.</summary>
internal sealed class CoordinationLoad : IAsyncDisposable
{
    /// <summary>Keys that begin with this are no part of the history.</summary>
    public const string Prefix = "coordination/";

    private const int KeysOfEachKind = 3;
    private const int AddPeriodMs = 50;
    private const int LockPeriodMs = 100;

    private readonly KvClient _routed;
    private readonly Counter[] _counters;
    private readonly SharedLock[] _locks;
    private readonly CancellationTokenSource _stop = new();
    private readonly List<Task> _loops = [];

    /// <param name="clients">The first routes its requests, and makes the checks.</param>
    public CoordinationLoad(IReadOnlyList<KvClient> clients, int partitions, ChaosJournal journal, Prng random)
    {
        _routed = clients[0];
        _counters = [.. Enumerable.Range(0, KeysOfEachKind).Select(number => new Counter(number, journal))];
        _locks = [.. Enumerable.Range(0, KeysOfEachKind).Select(number => new SharedLock(number, journal))];
        Watches = new WatchLoad(_routed, partitions, journal, random.Fork());
        foreach (var keyClass in KeySpace.Classes) Watches.Watch(_routed, $"{keyClass}");
        foreach (var client in clients)
        {
            Watches.Watch(client, WatchLoad.Prefix);
            var adder = random.Fork();
            Begin("an adder", AddPeriodMs, () => _counters[adder.Next(KeysOfEachKind)].AddAsync(client, Duration(adder, mostlyMs: 500, sometimesMs: 5_000)));
            foreach (var (shared, holder) in _locks.Select(each => (each, random.Fork())))
                Begin("a lock contender", LockPeriodMs, () => shared.HoldAsync(client, Duration(holder, mostlyMs: 200, sometimesMs: 10_000), _stop.Token));
        }

        void Begin(string name, int periodMs, Func<Task> step) => _loops.Add(ClientLoop.RunAsync(name, periodMs, step, journal, _stop.Token));
    }

    public static IReadOnlyList<string> Checks { get; } = ["watch", "sums", "locks", "fencing"];

    public WatchLoad Watches { get; }

    public string Summary =>
        $"{Watches.Summary}\nadds: {_counters.Sum(each => each.Acknowledged)} acknowledged, {_counters.Sum(each => each.Unknown)} unknown\n"
        + $"locks: {_locks.Sum(each => each.Acquired)} acquired, {_locks.Sum(each => each.Lost)} lost"
        + string.Concat(Watches.Scripts.Select(script => $"\n{script}: {script.Copies} copies, {script.Locks} locks"));

    /// <summary>Adds the Python and Node clients of this checkout and of the newest release. All contend for one lock.</summary>
    /// <param name="directory">Gets the released clients.</param>
    public void AddScripts(string directory, ChaosJournal journal)
    {
        const string clients = "packaging/clients";
        var archive = Path.Combine(directory, "clients.tar");
        SystemTool.Run("git", "-C", SourceFiles.Root, "archive", "-o", archive, Release.Newest, clients);
        SystemTool.Run("tar", "-xf", archive, "-C", directory);
        Watches.Scripts.AddRange(
            from root in (string[])[SourceFiles.Root, directory]
            from runtime in (string[])["threads", "asyncio", "node"]
            select new ScriptClient(runtime, Path.Combine(root, clients), _locks[0], journal));
    }

    /// <summary>Gives the scripts the addresses of these nodes.</summary>
    public Task UseAsync(IEnumerable<ChaosNode> nodes)
    {
        var urls = string.Join(',', nodes.Select(node => $"http://{node.ApiEndpoint}"));
        return Task.WhenAll(Watches.Scripts.Select(script => script.UseAsync(urls)));
    }

    /// <summary>Stops the adders, the contenders and the writer. The watchers continue.</summary>
    public async Task StopAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAll([.. _loops, Watches.StopWritingAsync()]);
    }

    /// <summary>Makes the final checks, when no client writes any more.</summary>
    public async Task CheckAsync()
    {
        await Watches.CompareAsync();
        foreach (var counter in _counters) await counter.CheckAsync(_routed);
    }

    public async ValueTask DisposeAsync()
    {
        await StopAsync();
        await Watches.DisposeAsync();
        _stop.Dispose();
    }

    private static TimeSpan Duration(Prng random, int mostlyMs, int sometimesMs) =>
        TimeSpan.FromMilliseconds(random.Next(5, random.Chance(1, 10) ? sometimesMs : mostlyMs));
}
