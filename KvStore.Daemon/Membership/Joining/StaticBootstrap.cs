using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Ring;
using KvStore.Daemon.Config;
using KvStore.Daemon.Membership.Lifecycle;
using KvStore.Daemon.Peers;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Membership.Joining;

/// <summary>
/// Gets an empty node into the cluster of its configuration. It does what an operator would do with `init` and `join`, and signs its own invitation.
/// </summary>
/// <remarks>
/// <para>
/// Each round begins with a <see cref="Discovery"/>. If a listed node is a member, this node applies to it. If all listed nodes answer and are empty, it
/// applies to the first, which is the seed. Otherwise it waits.
/// </para>
/// <para>
/// A discovery may be outdated, so safety rests on the <see cref="BootstrapBarrier"/> alone. The barrier needs an application from every listed node that
/// names the incarnations of all others. Such an application was sent after each wiped predecessor had ended, by a node that was empty then and awaited no
/// other answer. So no listed node has the file of an earlier cluster, and none can still get one.
/// </para>
/// </remarks>
internal sealed class StaticBootstrap
{
    private static readonly TimeSpan s_applyInterval = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan s_waitInterval = TimeSpan.FromMilliseconds(500);

    private readonly NodeLifecycle _lifecycle;
    private readonly IPlatform _platform;
    private readonly KvdConfig _config;
    private readonly ILogger _log;
    private readonly IReadOnlyList<string> _members;
    private readonly BootstrapPlan _plan;
    private readonly TlsKey _key;

    /// <summary>The boot numbers of the empty nodes that have the same secret and the same list.</summary>
    private readonly HashSet<ulong> _agreed = [];

    /// <summary>Before its port is open, a node would not find itself in the list.</summary>
    private readonly TaskCompletionSource _listening = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>The address for which the incarnation was drawn. Null if there is none.</summary>
    private string? _address;

    private Target? _target;
    private volatile JoinClient? _client;
    private volatile bool _seesMembers;
    private volatile string _reason = "it probes the nodes of cluster.members";

    /// <param name="earlier">What the last process has recorded, if anything.</param>
    /// <exception cref="ConfigException">The secret cannot be read.</exception>
    public StaticBootstrap(NodeLifecycle lifecycle, IPlatform platform, KvdConfig config, PendingCluster? earlier, ILogger log)
    {
        (_lifecycle, _platform, _config, _log, _address) = (lifecycle, platform, config, log, earlier?.Address);
        var wanted = config.Cluster!;
        _members = wanted.Members;
        var size = wanted.Members.Count;
        var partitions = wanted.Partitions == 0 ? Topology.PartitionsFor(size) : wanted.Partitions;
        _plan = new BootstrapPlan(platform.NewClusterId(), partitions, size, IsSecured: true, platform.ReadSecret(wanted.SecretPath))
        {
            PreferredZones = wanted.PreferredZones,
        };
        _key = TlsKey.Of(_plan.Secret.Span);
    }

    /// <summary>Why this node is not a member yet: a clause without the full stop.</summary>
    public string Reason => _reason;

    /// <summary>Whether this node has drawn its incarnation, and a cluster may have it as a member by now.</summary>
    public bool HasIncarnation => _address is not null && _client is not { IsCancelled: true };

    public ReadOnlyMemory<byte> Secret => _plan.Secret;

    /// <summary>The key for the applications of other empty nodes. Null once a cluster exists, so that clients do not take this node for a member.</summary>
    public TlsKey? Key => _seesMembers ? null : _key;

    public void OnListening() => _listening.TrySetResult();

    /// <summary>Answers the genuine application of another empty node. Any thread.</summary>
    /// <exception cref="KvException">That node has another list.</exception>
    public JoinAnswer Admit(JoinApplication application)
    {
        if (!application.Members.SequenceEqual(_members))
        {
            throw new KvException(KvError.InvalidRequest, $"cluster.members differs: {_config.NodeName} has {string.Join(", ", _members)}, "
                + $"and {application.Name} has {string.Join(", ", application.Members.DefaultIfEmpty("none"))}");
        }

        // A node outside the list has taken this one for a member. It must not count in the place of a listed node.
        if (_client?.Barrier is not { } barrier || !_members.Contains(application.Address)) return new JoinAnswer();
        return barrier.Admit(application, _platform.Clock.BootTimeNs / 1_000_000);
    }

    /// <summary>Repeats the rounds until the node gets the cluster file.</summary>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public async Task<ClusterFile> WaitAsync(CancellationToken stop)
    {
        await _listening.Task;
        while (true)
        {
            var pause = s_waitInterval;
            try
            {
                var client = await ChooseAsync(stop);
                if (await client.TryEnterAsync(stop) is { } cluster) return cluster;
                await client.ReachAsync(stop);
                if (client.Last.BlockedReason is { Length: > 0 } blocked) Report(blocked);
                else (_reason, pause) = ($"it has applied to {client.Pending.Hosts[0]}", s_applyInterval);
            }
            catch (Exception e) when (e is KvException or DiskException)
            {
                stop.ThrowIfCancellationRequested();
                Report(e is KvException { HasOtherKey: true } ? OtherSecret(e.Message) : e.Message);
            }

            await _platform.DelayAsync(pause, stop);
        }
    }

    private static KvException Blocked(string reason) => new(KvError.Unavailable, reason);

    private string OtherSecret(string failure) => _seesMembers
        ? $"the cluster has another secret than {_config.Cluster!.SecretPath} ({failure}). 'sudo kvctl cluster secret' on a member prints it"
        : $"another node has another secret than {_config.Cluster!.SecretPath}, or no cluster.members ({failure})";

    private void Report(string reason)
    {
        if (reason != _reason) _log.LogWarning("still waits for a cluster: {Reason}", reason);
        _reason = reason;
    }

    /// <summary>Returns the client for the nodes to apply to.</summary>
    /// <exception cref="KvException">There are none yet.</exception>
    private async Task<JoinClient> ChooseAsync(CancellationToken stop)
    {
        if (_lifecycle.Identity.HasData) throw Blocked($"{_config.DataDirectory} has data, but no cluster file. Restore that file, or empty the directory");
        var found = await Discovery.RunAsync(_members, MemberClient.HelloOf(_lifecycle.Identity), _platform.Members, stop);
        stop.ThrowIfCancellationRequested();
        _seesMembers = found.Members.Count > 0;
        var listed = ListedAddress(found);
        if (_seesMembers) return await ClientForAsync(listed ?? UnlistedAddress(found.Members[0]), found.Members, isSeed: false);

        var silent = found.Silent.Where(node => node.Address != listed).Select(node => node.Reason).ToList();
        if (silent.Count > 0) throw Blocked($"a bootstrap needs all nodes of cluster.members, and it cannot reach {string.Join("; ", silent)}");
        if (listed is null) throw Blocked($"it is not among cluster.members, so it joins when {string.Join(", ", _members)} have bootstrapped the cluster");
        var client = await ClientForAsync(listed, [_members[0]], isSeed: listed == _members[0]);
        await CompareAsync(found, stop);
        return client;
    }

    /// <summary>
    /// Returns this node's entry of the list, or null. Behind NAT, or if its name resolves to a loopback address, a node may not reach itself there.
    /// </summary>
    private string? ListedAddress(Discovery found)
    {
        if (found.Self.Count > 1) throw Blocked($"cluster.members names this node twice, as {string.Join(" and ", found.Self)}");
        var own = (_config.IsAdvertiseGiven ? $"{_config.Advertise}" : $"{_config.NodeName}:{_config.Listen.Port}").ToLowerInvariant();
        var listed = found.Self.Count > 0 ? found.Self[0] : found.Silent.Select(node => node.Address).FirstOrDefault(own.Equals);

        // Another address would mean another incarnation, and the cluster may have been formed with this one.
        if (listed is null && found.Silent.Any(node => node.Address == _address))
            throw Blocked($"it had the address {_address}, and no node answers there now");
        if (listed is null || listed == own || !_config.IsAdvertiseGiven) return listed;
        throw Blocked($"cluster.members names it {listed}, but network.advertise is {_config.Advertise}: use one of them");
    }

    private string UnlistedAddress(string member) =>
        $"{BootstrapAndJoin.AddressOf("", _config, HostPort.TryParse(member, out var towards) ? towards.Host : null)}";

    /// <summary>Applies to each other empty node once, so that every node names a difference, and not only those that the seed refuses.</summary>
    private async Task CompareAsync(Discovery found, CancellationToken stop)
    {
        foreach (var (address, boot) in found.Empty.Where(node => !_agreed.Contains(node.Boot)))
        {
            await NewClient(_address!, [address], isSeed: false).AskAsync(stop);
            _agreed.Add(boot);
        }
    }

    /// <exception cref="DiskException">The incarnation cannot be written now.</exception>
    private async Task<JoinClient> ClientForAsync(string address, IReadOnlyList<string> hosts, bool isSeed)
    {
        var target = new Target(address, string.Join(',', hosts), isSeed);
        if (target == _target) return _client!;
        if (HostPort.TryParse(address, out var own) && await _platform.FaultOfAsync(own) is { Length: > 0 } fault) throw Blocked(fault);

        // The clones of an image need different incarnations. But a restart must keep it, because the cluster may have been formed with it.
        if (address != _address)
        {
            _lifecycle.DrawIncarnation();
            new PendingCluster { Address = address, Invitation = default, Hosts = _members }.Write(_platform.Files, _config.DataDirectory);
            _address = address;
        }

        _target = target;
        return _client = NewClient(address, hosts, isSeed);
    }

    private JoinClient NewClient(string address, IReadOnlyList<string> hosts, bool isSeed)
    {
        var proof = Invitation.PermanentProofOf(_plan.Secret.Span);
        var pending = new PendingCluster { Address = address, Invitation = proof, Key = _key.Pin, Hosts = hosts, Plan = isSeed ? _plan : null };
        var self = new JoinApplication
        {
            Proof = proof,
            Incarnation = _lifecycle.Identity.Incarnation,
            Name = _config.NodeName,
            Zone = _config.Zone,
            Address = address,
            Members = _members,
        };
        return new JoinClient(pending, self, keep: _ => { }, _platform, _log);
    }

    /// <summary>A client knows which nodes it has reached, so it is kept while these stay the same.</summary>
    private sealed record Target(string Address, string Hosts, bool IsSeed);
}
