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
/// <remarks>
/// A lease without a key of its owner is a session between two locks, or one that the owner has handed on. Only a token
/// that shares keys with the owner may use it. Unless it has all the owner's rights, it revokes only the second kind.
/// </remarks>
internal sealed class LeaseCalls(EtcdHistoryView history, EtcdCall call, Func<string, AccessToken?>? tokenNamed)
{
    private static readonly byte[] s_name = EtcdKeys.Prefix.ToArray();

    private readonly HashSet<long> _required = [];

    public CallResult Grant(LeaseGrantRequest grant)
    {
        if (grant.TTL > Limits.LongestLeaseMs / 1000 && !history.IsAtLevel3) throw EtcdException.AwaitsConversion;
        var ttl = TimeSpan.FromSeconds(Math.Max(grant.TTL, Limits.ShortestLeaseMs / 1000));
        return new CallResult(header => new LeaseResponse { Header = header, ID = grant.ID, TTL = (long)ttl.TotalSeconds })
        {
            Writes = [WriteOperation.Grant(s_name, (ulong)grant.ID, ttl)],
        };
    }

    /// <exception cref="EtcdException">The lease does not exist, or belongs to other keys.</exception>
    public void RequireForPut(long id)
    {
        if (id != 0 && _required.Add(id)) Require(id);
    }

    public CallResult Revoke(long id) => Require(id) is var lease && ProtectedOwnerOf(lease) is not null && !IsHandedOn(lease)
        ? throw EtcdException.PermissionDenied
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
                if (IsOfEtcd(leases.Current) && IsListed(leases.Current))
                    ids.Add(new LeaseId { ID = (long)leases.Current.Id });
        }

        return new CallResult(header => new LeaseLeasesResponse { Header = header, Leases = { ids } });
    }

    private static bool IsOfEtcd(Lease lease) => lease.Name.AsSpan().SequenceEqual(s_name);

    private static bool MayBeOfOwner(ListedKey listed) => listed.By is Attacher.Owner or Attacher.Unknown;

    private Lease Require(long id) => FindAllowed(id) ?? throw EtcdException.LeaseNotFound;

    private Lease? FindAllowed(long id)
    {
        var lease = history.FindSystem(LeaseRecords.KeyOf((ulong)id)) is { } value ? LeaseRecords.LeaseIn((ulong)id, value, default) : null;
        return lease is null || !IsOfEtcd(lease) ? null : IsAllowed(lease) ? lease : throw EtcdException.PermissionDenied;
    }

    /// <summary>Returns the prefixes of the etcd keys that a token allows.</summary>
    private static IEnumerable<ReadOnlyMemory<byte>> EtcdPrefixesOf(AccessToken token) =>
        token.Covers(s_name, writes: true) ? [s_name] : token.Prefixes.Where(prefix => prefix.Span.StartsWith(s_name));

    private bool MayWrite(ReadOnlyMemory<byte> key) => call.Prefixes.Any(prefix => key.Span.StartsWith(prefix.Span));

    private bool IsAllowed(Lease lease) =>
        !HasForbiddenKey(lease) && (ProtectedOwnerOf(lease) is not { } owner || SharesKeysWith(owner));

    private bool IsListed(Lease lease) => IsAllowed(lease) && (ProtectedOwnerOf(lease) is null || KeysOf(lease).Any());

    /// <summary>A key that another token has attached does not lock the owner out.</summary>
    private bool HasForbiddenKey(Lease lease) => call.Prefixes.Count > 0 && ListOf(lease).Exists(listed =>
        listed.By != Attacher.Guest && (listed.By != Attacher.Other || lease.Owner != call.Token)
        && !MayWrite(listed.Key) && IsAttached(listed.Key, lease));

    /// <summary>Whether only other tokens have used it. A deleted key of the owner stays listed.</summary>
    private bool IsHandedOn(Lease lease) => ListOf(lease) is var all && !all.Exists(MayBeOfOwner)
        && all.Exists(listed => listed.By == Attacher.Other && MayWrite(listed.Key));

    private bool SharesKeysWith(AccessToken owner) =>
        EtcdPrefixesOf(owner).Any(MayWrite)
        || call.Prefixes.Any(prefix => prefix.Span.StartsWith(s_name) && owner.Covers(prefix.Span, writes: true));

    /// <summary>Returns the owner if it has rights that the caller lacks, and no key on the lease. Else null.</summary>
    private AccessToken? ProtectedOwnerOf(Lease lease)
    {
        if (lease.Owner == call.Token || tokenNamed?.Invoke(lease.Owner) is not { } owner) return null;
        if (EtcdPrefixesOf(owner).All(MayWrite)) return null;
        var hasKey = ListOf(lease).Exists(listed => MayBeOfOwner(listed) && IsAttached(listed.Key, lease));
        return hasKey ? null : owner;
    }

    private IEnumerable<byte[]> KeysOf(Lease lease) => ListOf(lease).Select(listed => listed.Key)
        .Where(key => EtcdKeys.Contains(key) && (call.Prefixes.Count == 0 || MayWrite(key)) && IsAttached(key, lease));

    private List<ListedKey> ListOf(Lease lease)
    {
        var first = LeaseRecords.KeysIn(history.FindSystem(LeaseRecords.ListKeyOf(lease.Id)));
        return !LeaseRecords.HasBuckets(first) ? first : history.ForLongWork() is { } view ? LeaseRecords.ListedKeys(view.System, lease.Id) : [];
    }

    private bool IsAttached(byte[] key, Lease lease) => history.Find(key, withValue: false)?.Lease == lease.Id;
}
