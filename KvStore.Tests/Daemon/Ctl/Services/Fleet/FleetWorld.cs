using System.Text;
using KvStore.Core.Node.ServiceReports.Runtime;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;

namespace KvStore.Tests.Daemon.Ctl.Services.Fleet;

/// <summary>The clock and the cluster of a fleet: the versions of one value, and the reports of the services.</summary>
/// <remarks><c>RolloutRun</c> has the faults of the nodes, so one table stands for all here.</remarks>
internal sealed class FleetWorld(int seed, Action<string> count)
{
    public static readonly TimeSpan Tick = TimeSpan.FromMilliseconds(500);
    public static readonly ServiceSource Source = new("env/"u8.ToArray());

    /// <summary>Stands for a second prefix, which differs on each host.</summary>
    public static readonly ServiceSource LocalSource = new("host/"u8.ToArray());

    private readonly List<string> _story = [];
    private readonly ReportTable _table = new(startedMs: -60_000);
    private ModelKey? _key;

    public ModelKey Key => _key ??= new ModelKey(this);

    /// <summary>Is told of each program that kvctl stops for a change, and of the value that it gets next.</summary>
    public Action<ModelUnit, string>? OnStopForChange { get; set; }

    /// <summary>All processes of kvctl, by their ids.</summary>
    public Dictionary<ulong, ModelKvctl> Processes { get; } = [];

    /// <summary>Until then, a database is down, and all checks fail.</summary>
    public TimeSpan ChecksFailUntil { get; set; }

    public Random Random { get; } = new(seed);

    public TimeSpan Now { get; private set; }

    public long NowMs => (long)Now.TotalMilliseconds;

    public bool HasFaults { get; set; } = true;

    /// <summary>Each write of the value. One that begins with "bad" makes programs fail.</summary>
    public List<ScanRecord> Versions { get; } = [];

    public ScanRecord Latest => Versions[^1];

    public string Story => string.Join('\n', _story.TakeLast(60));

    public static bool IsBad(string value) => value.StartsWith("bad", StringComparison.Ordinal);

    public void Count(string what) => count(what);

    public void Tell(string what) => _story.Add($"{Now.TotalSeconds,6:F1} {what}");

    /// <summary>Whether something happens in this tick that happens about once in so many seconds.</summary>
    public bool Every(int seconds) => HasFaults && Random.NextDouble() < Tick.TotalSeconds / seconds;

    public T Pick<T>(params T[] choices) => choices[Random.Next(choices.Length)];

    public TimeSpan Seconds(params double[] choices) => TimeSpan.FromSeconds(Pick(choices));

    public void Advance()
    {
        Now += Tick;
        Key.Serve();
        if (NowMs % 5_000 == 0) _table.Expire(NowMs, isRevoked: _ => false);
    }

    public void Put(string value)
    {
        Tell($"put {value}");
        var revision = new WireRevision(1, (ulong)Versions.Count + 1, 0, 1);
        Versions.Add(new ScanRecord("env/V"u8.ToArray(), Encoding.UTF8.GetBytes(value), revision, null));
    }

    public WatchEvent ChangeTo(int version) => new()
    {
        Key = Latest.Key,
        Previous = Versions[version - 1],
        Record = Versions[version],
        Revision = Versions[version].Revision,
    };

    public void Receive(ServiceReport report) =>
        _table.TryAdd(ReceivedReport.Of("shop", report, NowMs), isFromService: false, NowMs);

    public ServicesReply Reports() => _table.Read(1, Source.Prefix, NowMs);
}
