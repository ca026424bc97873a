using Google.Protobuf;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Core.Node.Etcd.StateMachine;
using KvStore.Core.Node.Leases.StateMachine;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Etcd;

/// <summary>
/// The lease calls. An etcd lease is a lease of kvd whose name is the bare prefix, so these calls never reach one that a client of kvd has named. A token
/// with prefixes may use a lease only if it has all the lease's keys.
/// </summary>
/// <param name="prefixes">Those of the caller's token. None allow all keys.</param>
internal sealed class LeaseCalls(EtcdHistoryView history, IList<ByteString> prefixes)
{
    private static readonly byte[] s_name = EtcdKeys.Prefix.ToArray();

    private readonly HashSet<long> _required = [];

    public CallResult Grant(LeaseGrantRequest grant)
    {
        if (grant.TTL > Limits.LongestLeaseMs / 1000 && !history.IsAtLevel3) throw EtcdException.NeedsUpgrade("a TTL of more than 30 days");
        var ttl = TimeSpan.FromSeconds(Math.Max(grant.TTL, Limits.ShortestLeaseMs / 1000));
        return new CallResult(header => new LeaseResponse { Header = header, ID = grant.ID, TTL = (long)ttl.TotalSeconds })
        {
            Writes = [WriteOperation.Grant(s_name, (ulong)grant.ID, ttl)],
        };
    }

    /// <exception cref="EtcdException">The lease does not exist, or belongs to other keys.</exception>
    public void RequireForPut(long id)
    {
        if (id != 0 && _required.Add(id) && FindAllowed(id) is null) throw EtcdException.LeaseNotFound;
    }

    public CallResult Revoke(long id) => FindAllowed(id) is null
        ? throw EtcdException.LeaseNotFound
        : new CallResult(header => new EmptyResponse { Header = header }) { Writes = [WriteOperation.Revoke(s_name, (ulong)id)] };

    /// <summary>A lease that is gone is no error here: its TTL is 0.</summary>
    public CallResult KeepAlive(long id)
    {
        var gone = new CallResult(header => new LeaseResponse { Header = header, ID = id });
        return FindAllowed(id) is not { } lease ? gone : new CallResult(header => new LeaseResponse { Header = header, ID = id, TTL = lease.TtlMs / 1000 })
        {
            Writes = [WriteOperation.Renew(s_name, lease.Id)],
            IfLeaseIsGone = gone,
        };
    }

    /// <param name="remainingMs">Null if the primary does not time the lease yet.</param>
    public CallResult TimeToLive(LeaseTimeToLiveRequest request, long? remainingMs)
    {
        var response = new LeaseTimeToLiveResponse { ID = request.ID, TTL = -1 };
        if (FindAllowed(request.ID) is { } lease)
        {
            (response.TTL, response.GrantedTTL) = ((remainingMs ?? lease.TtlMs) / 1000, lease.TtlMs / 1000);
            if (request.Keys) response.Keys.AddRange(KeysOf(lease).Select(key => KeyValues.KeyOf(key)));
        }

        return new CallResult(header =>
        {
            response.Header = header;
            return response;
        });
    }

    /// <param name="check">See <see cref="Keyspace"/>.</param>
    public CallResult List(Action<long> check)
    {
        var (ids, read) = (new List<LeaseId>(), 0);
        if (history.ForLongWork() is { } view)
        {
            for (var leases = new LeaseScan(view.System); leases.MoveNext(); check(++read))
                if (IsOfEtcd(leases.Current) && IsAllowed(leases.Current)) ids.Add(new LeaseId { ID = (long)leases.Current.Id });
        }

        return new CallResult(header => new LeaseLeasesResponse { Header = header, Leases = { ids } });
    }

    private static bool IsOfEtcd(Lease lease) => lease.Name.AsSpan().SequenceEqual(s_name);

    private Lease? FindAllowed(long id)
    {
        var lease = history.FindSystem(LeaseRecords.KeyOf((ulong)id)) is { } value ? LeaseRecords.LeaseIn((ulong)id, value, default) : null;
        return lease is null || !IsOfEtcd(lease) ? null : IsAllowed(lease) ? lease : throw EtcdException.PermissionDenied;
    }

    private bool IsAllowed(Lease lease) =>
        prefixes.Count == 0 || !ListOf(lease).Exists(key => !prefixes.Any(prefix => key.AsSpan().StartsWith(prefix.Span)) && IsAttached(key, lease));

    private IEnumerable<byte[]> KeysOf(Lease lease) => ListOf(lease).Where(key => EtcdKeys.Contains(key) && IsAttached(key, lease));

    private List<byte[]> ListOf(Lease lease)
    {
        var first = LeaseRecords.KeysIn(history.FindSystem(LeaseRecords.ListKeyOf(lease.Id)));
        return !LeaseRecords.HasBuckets(first) ? first : history.ForLongWork() is { } view ? LeaseRecords.ListedKeys(view.System, lease.Id) : [];
    }

    private bool IsAttached(byte[] key, Lease lease) => history.Find(key, withValue: false)?.Lease == lease.Id;
}
