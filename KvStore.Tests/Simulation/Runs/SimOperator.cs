using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;

namespace KvStore.Tests.Simulation.Runs;

/// <summary>
/// Changes the members as people do: asks any node, asks again as long as there is no clear answer, and starts the hosts that have joined.
/// </summary>
/// <param name="say">For the timeline.</param>
internal sealed class SimOperator(SimCluster cluster, Action<string> say)
{
    /// <summary>So many join during a run. More cost time and find nothing else.</summary>
    public const int MaxNewHosts = 4;

    private const long NsPerMs = 1_000_000;
    private const int TimeoutMs = 5_000;
    private const int LookEveryMs = 20;
    private const int RetryMs = 500;
    private const int RemindMs = 10_000;
    private readonly HashSet<string> _rejoining = [];
    private int _joined;
    private int _underWay;
    private int _asked;

    /// <summary>Every change has been accepted or refused, and whoever joined has started.</summary>
    public bool IsIdle => _underWay == 0;

    private bool MayJoin => _joined < MaxNewHosts;

    /// <summary>Wants a change of this kind, or one that is possible instead.</summary>
    public void Want(MemberChange kind, Prng random)
    {
        var document = cluster.Topology;
        var member = document.Members[random.Next(document.Members.Length)].Name;
        var open = document.Operations.Where(operation => operation.IsOpen).ToList();
        Ask(kind switch
        {
            MemberChange.Join when MayJoin => new ChangeRequest.Join(NewHost()),
            MemberChange.Replace when MayJoin => new ChangeRequest.Replace(member, NewHost()),
            MemberChange.Leave => new ChangeRequest.Leave(member),
            MemberChange.Cancel when open.Count > 0 => new ChangeRequest.Cancel(open[random.Next(open.Count)].Id),
            _ => new ChangeRequest.Rebalance([(member, (uint)random.Next(2, 5))]),
        });
    }

    /// <summary>The member is gone for ever, and another host takes its place. If one does already, it waits for the member until somebody says that it is gone.</summary>
    public void Replace(int node)
    {
        var member = cluster.Topology.Find(new NodeId((ushort)node))!;
        Ask(member.State == MemberState.Leaving ? new ChangeRequest.Leave(member.Name) : new ChangeRequest.Replace(member.Name, NewHost()));
        Remind(node);
    }

    /// <summary>Most members had not noticed yet that it was gone, so they wait for it to come back.</summary>
    private void Remind(int node) => cluster.World.After(RemindMs * NsPerMs, () =>
    {
        if (cluster.Topology.Find(new NodeId((ushort)node)) is not { } member) return;
        if (member.State == MemberState.Leaving) Ask(new ChangeRequest.Leave(member.Name));
        Remind(node);
    });

    /// <summary>A host is to get an empty disk. The cluster refuses that while it needs what is on the old one.</summary>
    public void BeginRejoin(int node)
    {
        var member = cluster.Topology.Find(new NodeId((ushort)node))!;

        // As a real host, it asks for one new life at a time. A second request would replace a life that has not begun, and has no disk.
        if (MayJoin && cluster.IsMember(node) && _rejoining.Add(member.Name)) Ask(new ChangeRequest.Replace(member.Name, new NewMember(member.Name, member.Address, NewIncarnation())));
    }

    private NewMember NewHost()
    {
        var incarnation = NewIncarnation();
        return new NewMember($"new{incarnation}", $"new{incarnation}:7400", incarnation);
    }

    private ulong NewIncarnation() => 1_000_000 + (ulong)++_asked;

    private void Ask(ChangeRequest change)
    {
        _underWay++;
        say($"wanted: {change}");
        Try(change);
    }

    private void Try(ChangeRequest change)
    {
        var running = cluster.Running.Select(node => (int)node.Self.Value).ToList();
        SimReply? reply = null;
        if (running.Count > 0)
        {
            var node = running[++_asked % running.Count];
            cluster.SchedulerOf(node).Deliver(() => reply = cluster.SendChange(node, change, TimeoutMs));
        }

        Await(change, () => reply, cluster.World.NowNs + ((TimeoutMs + RetryMs) * NsPerMs));
    }

    private void Await(ChangeRequest change, Func<SimReply?> reply, long untilNs) => cluster.World.After(LookEveryMs * NsPerMs, () =>
    {
        if (reply() is { IsDone: true } answered) OnAnswer(change, answered);
        else if (cluster.World.NowNs < untilNs) Await(change, reply, untilNs);
        else Try(change);
    });

    private void OnAnswer(ChangeRequest change, SimReply answer)
    {
        if (answer.Error is { Code: not (KvError.InvalidRequest or KvError.NotFound) })
        {
            cluster.World.After(RetryMs * NsPerMs, () => Try(change));
            return;
        }

        say(answer.Error is { } refusal ? $"refused: {refusal.Message}" : $"accepted: {ChangeReply.Decode(answer.Body).Operation?.Title}");
        var newcomer = change switch { ChangeRequest.Join join => join.Node, ChangeRequest.Replace replace => replace.By, _ => null };
        if (answer.Error is null && newcomer is not null) StartHost(newcomer, ChangeReply.Decode(answer.Body).Version);
        else End(newcomer);
    }

    private void End(NewMember? newcomer)
    {
        if (newcomer is not null) _rejoining.Remove(newcomer.Name);
        _underWay--;
    }

    /// <summary>As soon as a member has the document that names it. The host may have been removed again by then.</summary>
    private void StartHost(NewMember host, ulong version)
    {
        var newest = cluster.Running.Select(node => node.Topology).MaxBy(document => document.Version);
        if (newest is null || newest.Version < version)
        {
            cluster.World.After(LookEveryMs * NsPerMs, () => StartHost(host, version));
            return;
        }

        // It may be a host that begins anew.
        foreach (var old in cluster.Running.Where(node => node.Topology.Find(node.Self)!.Address == host.Address).ToList()) cluster.Kill(old.Self.Value);
        _joined++;
        if (newest.Members.FirstOrDefault(member => member.Incarnation == host.Incarnation) is { } member)
        {
            cluster.Join(member.Id.Value, newest);
            if (newest.Operations.FirstOrDefault(operation => operation.Successor == member.Id.Value && operation.Name == host.Name) is { } rejoin) cluster.HandOver(cluster.DiskOf(rejoin.Node));
        }

        End(host);
    }
}
