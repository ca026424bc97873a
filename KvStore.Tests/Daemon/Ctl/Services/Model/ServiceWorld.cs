using System.Text;
using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Daemon.Ctl.Services.Exec;
using KvStore.Protocol.Client;
using KvStore.Protocol.Fallback;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;

namespace KvStore.Tests.Daemon.Ctl.Services.Model;

/// <summary>The cluster, the clock and the folder of a modelled service.</summary>
internal sealed class ServiceWorld(ulong seed, Action<string> count) : TimeProvider, IDisposable
{
    public const string RefusedKey = "env/LD_PRELOAD";

    public static readonly TimeSpan Trial = TimeSpan.FromSeconds(4);

    private static readonly byte[][] s_prefixes = ["env/"u8.ToArray(), "host/"u8.ToArray()];

    /// <summary>In memory, a sync takes no time.</summary>
    private readonly string _folder = Directory.CreateDirectory($"/dev/shm/kvd-model-{Guid.NewGuid():N}").FullName;

    private ulong _index;

    public Random Random { get; } = new((int)seed);

    public SortedDictionary<string, ScanRecord> Records { get; } = new(StringComparer.Ordinal);

    public TimeSpan Now { get; set; }

    public bool IsUp { get; set; } = true;

    public bool FailsSaves { get; set; }

    public UInt128 ClusterId { get; set; } = 1;

    public byte Secret { get; set; }

    public string FilePath => Path.Combine(_folder, "kvd");

    public string[] Files => Directory.GetFiles(_folder);

    public bool IsUsable => IsUp && !Records.ContainsKey(RefusedKey);

    /// <summary>The variables that the records give.</summary>
    public string Values => TextOf(Records.Values.GroupBy(record => record.KeyText.Split('/')[1])
        .Select(name => (name.Key, name.Last().ValueText)));

    public Reading Reading => new(Parts, IsStale: !IsUp, ClusterId)
    {
        IsWatched = true,
        Digests = [.. Parts.Select(RecordDigest.Of)],
    };

    public override long TimestampFrequency => TimeSpan.TicksPerSecond;

    private ScanRecord[][] Parts =>
        [.. s_prefixes.Select(prefix => Records.Values.Where(record => record.Key.Span.StartsWith(prefix)).ToArray())];

    public static string TextOf(IEnumerable<(string Name, string Value)> variables) =>
        string.Join(' ', variables.Select(each => $"{each.Name}={each.Value}").Order(StringComparer.Ordinal));

    public override long GetTimestamp() => Now.Ticks;

    public override DateTimeOffset GetUtcNow() => DateTimeOffset.UnixEpoch + Now;

    public void Count(string what) => count(what);

    public bool HasKeys(string prefix) => Records.Keys.Any(key => key.StartsWith(prefix, StringComparison.Ordinal));

    public void Put(string key, string value) => Records[key] =
        new ScanRecord(Encoding.UTF8.GetBytes(key), Encoding.UTF8.GetBytes(value), new(1, ++_index, 0, 1), null);

    /// <summary>Returns the parts of a kvctl that has loaded the file, and has not asked the cluster yet.</summary>
    public ValueSupply Load(bool isJob, Action<string?> pin)
    {
        var options =
            new KvClientOptions { Endpoints = ["a:1"], Credentials = new(new KeyPin(0, 1), new[] { Secret }) };
        var file = new FallbackFile(FilePath, options, s_prefixes, _ => { })
        {
            SavesUntried = isJob,
            Command = ["shop"u8.ToArray()],
            Clock = this,
            AskAgain = (id, _) => Task.FromResult(id == ClusterId ? ClusterAnswer.Refused : ClusterAnswer.WrongCluster),
        };
        var choice = new ValueChoice(isJob ? TimeSpan.Zero : Trial, Random);
        var supply = new ValueSupply(
            new CommandEnvironment(s_prefixes, [], mapsNames: false) { Insists = true }, choice, file, pin, _ => { });
        supply.LoadAsync(CancellationToken.None).GetAwaiter().GetResult();
        return supply;
    }

    /// <summary>Returns null if kvctl has no values to start with.</summary>
    public ValueSupply? Start(bool isJob, Action<string?> pin)
    {
        var supply = Load(isJob, pin);
        if (IsUp) Offer(supply);
        else supply.Choice.OnNoValues("the cluster is unavailable");
        return supply.Choice.Wanted is null ? null : supply;
    }

    public void Offer(ValueSupply supply)
    {
        try
        {
            supply.OfferAsync(Reading, CancellationToken.None).GetAwaiter().GetResult();
        }
        catch (KvException) when (Records.ContainsKey(RefusedKey))
        {
            Count("refused records");
        }
    }

    public void Publish(ValueSupply supply)
    {
        if (FailsSaves) Directory.Move(_folder, $"{_folder}-away");
        supply.Publish(Now);
        if (FailsSaves) Directory.Move($"{_folder}-away", _folder);
    }

    public void Dispose() => Directory.Delete(_folder, recursive: true);
}
