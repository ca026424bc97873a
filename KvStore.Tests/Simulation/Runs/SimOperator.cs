using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Protocol.Messages;
using KvStore.Tests.Simulation.Hosts;

namespace KvStore.Tests.Simulation.Runs;

/// <summary>Changes the members as an operator does: asks any node, repeats a command that has no clear answer, and joins new hosts by invitation.</summary>
/// <param name="say">Writes to the timeline.</param>
internal sealed class SimOperator(SimCluster cluster, Action<string> say)
{
    /// <summary>The number of joins and rejoins in a run. More cost time and find nothing else.</summary>
    public const int MaxNewHosts = 4;

    private const long NsPerMs = 1_000_000;
    private const int TimeoutMs = 5_000;
    private const int PollMs = 20;
    private const int RetryMs = 500;
    private const int RemindMs = 10_000;

    /// <summary>After so many polls of a waiting host, the operator fetches an invitation from another member: the first one may be gone.</summary>
    private const int PollsPerInvitation = 20;

    private int _joined;
    private int _inFlight;
    private int _asked;

    /// <summary>Whether every command has been accepted or refused.</summary>
    public bool IsIdle => _inFlight == 0;

    /// <summary>Counts a new member, unless the run has had enough.</summary>
    public bool TryCountNewMember() => _joined < MaxNewHosts && ++_joined > 0;

    /// <summary>Asks for a change of this kind, or for a rebalance if that kind is not possible.</summary>
    public void Want(MemberChange kind, Prng random)
    {
        var topology = cluster.Topology;
        var member = topology.Members[random.Next(topology.Members.Length)].Name;
        var open = topology.Operations.Where(operation => operation.IsOpen).ToList();
        if (kind is MemberChange.Join or MemberChange.Replace && TryCountNewMember()) AddHost(kind == MemberChange.Join ? "" : member);
        else if (kind == MemberChange.Leave) Ask(new ChangeRequest.Leave(member));
        else if (kind == MemberChange.Cancel && open.Count > 0) Ask(new ChangeRequest.Cancel(open[random.Next(open.Count)].Id));
        else if (kind == MemberChange.Zones) Ask(new ChangeRequest.Rearrange { Zones = ZonesFor(topology, random), PreferredZones = [] });
        else if (kind == MemberChange.PreferZone) Ask(new ChangeRequest.Rearrange { PreferredZones = [$"z{random.Next(2)}"] });
        else if (kind == MemberChange.Regroup) Ask(new ChangeRequest.Rearrange { Regroups = true });
        else if (kind == MemberChange.Rebuild) Ask(new ChangeRequest.Rebuild([]));
        else Ask(new ChangeRequest.Rebalance([(member, (uint)random.Next(2, 5))]));
    }

    /// <summary>Replaces a member that is gone for good. If it is leaving already, the cluster only has to be told not to wait for it.</summary>
    public void Replace(int node)
    {
        var member = cluster.Topology.Find(new NodeId((ushort)node))!;
        if (member.State == MemberState.Leaving) Ask(new ChangeRequest.Leave(member.Name));
        else AddHost(member.Name);
        Remind(node);
    }

    /// <summary>Repeats the removal of a member that will not return. The cluster waits for one that fell silent after it was told to leave.</summary>
    public void Remind(int node) => cluster.World.After(RemindMs * NsPerMs, () =>
    {
        if (cluster.Topology.Find(new NodeId((ushort)node)) is not { } member) return;
        if (member.State == MemberState.Leaving) Ask(new ChangeRequest.Leave(member.Name));
        Remind(node);
    });

    private static (string Node, string Zone)[] ZonesFor(Topology topology, Prng random)
    {
        var (zones, first) = (random.Next(2, 5), random.Next(4));
        return [.. topology.Members.Select((member, i) => (member.Name, $"z{(first + i) % zones}"))];
    }

    private static bool IsFinal(SimReply? reply) =>
        reply is { Error: null or { Code: KvError.InvalidRequest or KvError.NotFound or KvError.AlreadyInitialized } };

    private void Ask(ChangeRequest change)
    {
        _inFlight++;
        say($"wanted: {change}");
        AskAnyNode(
            node => cluster.SendChange(node, change, TimeoutMs),
            reply => End(reply.Error is { } refusal ? $"refused: {refusal.Message}" : $"accepted: {ChangeReply.Decode(reply.Body).Operation?.Title}"));
    }

    /// <param name="replaced">The name of the member to replace, or empty.</param>
    private void AddHost(string replaced)
    {
        _inFlight++;
        var host = cluster.AddHost($"new{cluster.Hosts.Count + 1}");
        say($"wanted: {host.Name} {(replaced.Length > 0 ? $"replaces {replaced}" : "joins")}");
        Invite(host, replaced);
    }

    private void Invite(SimHost host, string replaced) => AskAnyNode(node => cluster.HostOf(node).Invite(replaced), reply =>
    {
        if (reply.Error is null && InitReply.Decode(reply.Body).Invitation is { Length: > 0 } invitation) Join(host, replaced, invitation, PollsPerInvitation);
        else End($"no invitation for {host.Name}: {reply}");
    });

    /// <summary>Repeats the request as kvctl does, until the host is a member or was refused for good.</summary>
    private void Join(SimHost host, string replaced, string invitation, int pollsLeft)
    {
        var sent = host.Join(invitation);
        Await(() => sent, reply =>
        {
            if (reply is { Error: null } && InitReply.Decode(reply.Body).IsMember) End($"accepted: {host.Name} is n{host.Id}");
            else if (IsFinal(reply) && reply!.Error is { } refusal) End($"refused: {refusal.Message}");
            else if (host.Process is null && !cluster.IsMember(host.Id)) End($"{host.Name} was removed");
            else if (reply is { Error: null } && pollsLeft > 0) Later(() => Join(host, replaced, invitation, pollsLeft - 1));
            else Later(() => Invite(host, replaced));
        });
    }

    /// <summary>Sends a request to one running node after the other, until the answer is clear.</summary>
    private void AskAnyNode(Func<int, SimReply> send, Action<SimReply> answered)
    {
        var running = cluster.Running.Select(node => (int)node.Self.Value).ToList();
        SimReply? sent = null;
        if (running.Count > 0)
        {
            var node = running[++_asked % running.Count];
            cluster.SchedulerOf(node).Deliver(() => sent = send(node));
        }

        Await(() => sent, reply =>
        {
            if (IsFinal(reply)) answered(reply!);
            else Later(() => AskAnyNode(send, answered));
        });
    }

    /// <param name="then">Gets the reply, or null after the timeout.</param>
    private void Await(Func<SimReply?> sent, Action<SimReply?> then, int leftMs = TimeoutMs + RetryMs) => cluster.World.After(PollMs * NsPerMs, () =>
    {
        if (sent() is { IsDone: true } reply) then(reply);
        else if (leftMs > 0) Await(sent, then, leftMs - PollMs);
        else then(null);
    });

    private void Later(Action action) => cluster.World.After(RetryMs * NsPerMs, action);

    private void End(string result)
    {
        say(result);
        _inFlight--;
    }
}
