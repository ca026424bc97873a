using KvStore.Core.Primitives;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Tests.Simulation.Coordination;

/// <summary>
/// The watchers, lock contenders, lease holders and counters of a random run. They share a few keys, most of them under two hash tags, and draw from their own
/// random stream.
/// </summary>
internal sealed class CoordinationClients(SimCluster cluster, CoordinationHistory history, Prng random)
{
    private const string Prefix = CoordinationHistory.Prefix;
    private const string LockTag = Prefix + "{a}";
    private const string LeaseTag = Prefix + "{b}";
    private const string LockKey = LockTag + "lock";
    private const int KeysPerClass = 4;

    private readonly List<SimWatcher> _watchers = [];
    private int _writers;
    private bool _isStopped;

    /// <summary>The watchers that have not been replaced. They continue after <see cref="Stop"/>.</summary>
    public IReadOnlyList<SimWatcher> Watchers => _watchers;

    public void Start()
    {
        Write(NewWriter(lateMs: 0), thinkMs: random.Next(150, 900));
        Contend(NewWriter(lateMs: 0));
        Contend(NewWriter(lateMs: random.Chance(1, 2) ? 0 : 1_500));
        Register(NewWriter(lateMs: random.Chance(3, 4) ? 0 : 1_500));
        Watch(Prefix, isKey: false);
        Watch(random.Chance(1, 2) ? LockTag : LeaseTag, isKey: false);
        if (random.Chance(1, 2)) Watch(random.Chance(1, 2) ? PlainKey(LeaseTag) : LeasedKey(), isKey: true);
    }

    /// <summary>Ends the writes. Each holder releases its lease or dies when its time has come.</summary>
    public void Stop()
    {
        _isStopped = true;

        // The check of the watchers allows them five seconds, so the faults of their users and connections end with those of the cluster.
        foreach (var watcher in _watchers)
        {
            watcher.Link.LostPercent = 0;
            watcher.BusyMs = 0;
            watcher.Resume();
        }
    }

    private SimLink NewLink(int lateMs) => new(cluster, random.Fork()) { LostPercent = random.Chance(1, 2) ? 0 : random.Next(10), LateMs = lateMs };

    private SimWriter NewWriter(int lateMs) => new(NewLink(lateMs), history, $"w{++_writers}");

    private void After(int atMostMs, Action action) => cluster.World.After((1 + random.Next(atMostMs)) * 1_000_000L, () =>
    {
        if (!_isStopped) action();
    });

    /// <summary>Only strong writes change these keys, so conditions and previous values can refer to them.</summary>
    private string PlainKey(string tag) => $"{tag}k{random.Next(KeysPerClass)}";

    /// <summary>Plain and fast writes take these keys away from their leases.</summary>
    private string LeasedKey() => $"{LeaseTag}r{random.Next(KeysPerClass)}";

    private string SpreadKey() => $"{Prefix}{random.Next(2 * KeysPerClass)}";

    private void Watch(string prefix, bool isKey)
    {
        var watcher = new SimWatcher(NewLink(lateMs: 0), history, prefix, new WatchOptions { IsKey = isKey, KeysOnly = random.Chance(1, 5) })
        {
            BusyMs = random.Chance(1, 3) ? random.Next(200, 6_000) : 0,
            IsForwarded = random.Chance(1, 4),
        };
        _watchers.Add(watcher.Start());
        After(random.Chance(1, 2) ? 5_000 : 60_000, () =>
        {
            watcher.Close();
            _watchers.Remove(watcher);
            Watch(prefix, isKey);
        });
    }

    /// <summary>The writer does not wait for replies, and sometimes sends several writes together.</summary>
    private void Write(SimWriter writer, int thinkMs) => After(random.Chance(1, 3) ? 3 : 2 * thinkMs, () =>
    {
        var tag = random.Chance(1, 2) ? LockTag : LeaseTag;
        var key = random.Chance(1, 2) ? SpreadKey() : LeasedKey();
        switch (random.Next(6))
        {
            case 0:
                writer.Send(writer.Link.AnyNode(), WriteMode.Fast, [writer.Put(key)], timeoutMs: 3_000, _ => { });
                break;
            case 1:
                writer.Write([PutOrDelete(writer, key)]);
                break;
            default:
                writer.Write([.. Enumerable.Range(0, 1 + random.Next(4)).Select(_ => OperationUnder(writer, tag))]);
                break;
        }

        Write(writer, thinkMs);
    });

    private WriteOperation PutOrDelete(SimWriter writer, string key) => random.Next(4) switch
    {
        0 => new WriteOperation(WriteKind.Delete, SimWriter.Utf8(key)),
        1 => writer.Put(key) with { TtlMs = (ulong)random.Next(50, 3_000) },
        _ => writer.Put(key),
    };

    /// <summary>An add to a plain key fails if that key holds text, and then its whole batch does.</summary>
    private WriteOperation OperationUnder(SimWriter writer, string tag)
    {
        var operation = random.Next(12) switch
        {
            0 => WriteOperation.Add(SimWriter.Utf8(PlainKey(tag)), 1) with { TtlMs = (ulong)random.Next(50, 3_000) },
            < 4 => WriteOperation.Add(SimWriter.Utf8(tag + "count"), random.Next(-5, 100)),
            4 when cluster.Topology.Level.Number >= FeatureLevel.ExpiryChanges => OnExpiry(writer, PlainKey(tag)),
            _ => PutOrDelete(writer, PlainKey(tag)),
        };
        return operation with
        {
            ReturnsPrevious = random.Chance(1, 4),
            Condition = random.Next(16) switch { 0 => WriteCondition.IfPresent, 1 => WriteCondition.IfAbsent, _ => WriteCondition.None },
        };
    }

    private WriteOperation OnExpiry(SimWriter writer, string key) => random.Next(4) switch
    {
        0 => WriteOperation.Persist(key),
        1 => writer.Put(key) with { KeepsTtl = true },
        _ => WriteOperation.Expire(key, TimeSpan.FromMilliseconds(random.Next(50, 3_000))),
    };

    private void Contend(SimWriter writer) => After(6_000, () => TryLock(writer, random.NextUInt64()));

    private void TryLock(SimWriter writer, ulong id) =>
        SimLease.Grant(writer, LockKey, random.Next(2_000, 6_000), isLock: true, held =>
        {
            if (held is not null) Hold(writer, held);
            else if (!_isStopped) WaitForLock(writer, id);
        });

    /// <summary>As over HTTP, a long wait consists of several watches, which share a place in the queue.</summary>
    private void WaitForLock(SimWriter writer, ulong id)
    {
        var options = new WatchOptions { IsKey = true, IsQueued = true, Waiter = id };
        var waiter = new SimWatcher(writer.Link, history, LockKey, options) { IsForwarded = random.Chance(1, 4) };
        waiter.Updated = update =>
        {
            if (update.Records.Count > 0) return;
            waiter.Close();
            After(20, () => TryLock(writer, id));
        };
        waiter.Start();
        After(10_000, () =>
        {
            if (waiter.Seen.EndedMs != long.MaxValue) return;
            waiter.Close();
            WaitForLock(writer, id);
        });
    }

    /// <summary>A holder that was paused makes its checked write long after it has stopped renewing.</summary>
    private void Hold(SimWriter writer, SimLease held)
    {
        After(2_000, WriteChecked);
        writer.Link.After(random.Next(6_000), () =>
        {
            if (random.Chance(1, 2)) held.Release();
            else held.Stop();
            After(10_000, WriteChecked);
            Contend(writer);
        });

        void WriteChecked() => writer.Write([held.Check, writer.Put(LockTag + "guarded")], told =>
        {
            if (told is { Error: KvError.None }) held.Held.CheckedWrites.Add(told.Index);
        });
    }

    private void Register(SimWriter writer) => After(2_000, () => SimLease.Grant(writer, LeasedKey(), random.Next(2_000, 8_000), isLock: false, lease =>
    {
        if (lease is null)
        {
            Register(writer);
            return;
        }

        After(8_000, () => writer.Write([writer.Put(LeasedKey()) with { Lease = lease.Held.Id }, writer.Put(LeasedKey()) with { Lease = lease.Held.Id }]));
        writer.Link.After(random.Next(random.Chance(1, 2) ? 5_000 : 30_000), () =>
        {
            if (random.Chance(1, 2)) lease.Stop();
            else if (random.Chance(1, 3)) lease.Release();
            else lease.Release(writer.Put(lease.Held.Name));
            Register(writer);
        });
    }));
}
