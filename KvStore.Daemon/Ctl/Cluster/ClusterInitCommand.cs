using System.CommandLine;
using System.Numerics;
using KvStore.Daemon.Ctl.Cluster.Documents;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Cluster;

/// <summary>`cluster init`: the local node bootstraps a cluster, and the command prints the invitation for the other nodes.</summary>
internal sealed class ClusterInitCommand : CtlCommand
{
    private readonly Option<long?> _size =
        Symbols.Number("--size", "N", "number of nodes in the initial cluster (default 3)", Limits.MinNodes, Limits.MaxNodes);

    private readonly Option<long?> _partitions = Symbols.Word<long?>(
        "--partitions", "P", "number of partitions: a power of two, fixed for the cluster's lifetime (default 20 per node, rounded up to a power of two)",
        $"a power of two from {Limits.MinPartitions} to {Limits.MaxPartitions}", TryParsePartitions, otherwise: null);

    private readonly Option<string?> _address = MembershipCall.AddressOption();

    private readonly Option<bool> _secured = Symbols.Flag("--secured", "require TLS and client tokens even though the node listens only on loopback");

    private readonly Option<bool> _ifAbsent = Symbols.Flag("--if-absent",
        "succeed without a change if this node is already in a cluster that matches --partitions and --secured");

    public ClusterInitCommand() : base("init", "bootstrap a new cluster and print an invitation", "sudo kvctl cluster init")
    {
        AddOptions(_size, _partitions, _address, _secured, _ifAbsent);
    }

    public override string Details =>
        "Run this on the first host. Then run 'kvctl cluster join' with the invitation (a join token) on each of the others. "
        + "The cluster starts when --size nodes have joined.";

    public override bool IsForOwnNode(ParseResult parse) => true;

    public override Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var request = new InitRequest
        {
            Size = (ushort)(parse.GetValue(_size) ?? 0),
            Partitions = (uint)(parse.GetValue(_partitions) ?? 0),
            Address = parse.GetValue(_address) ?? "",
            IsSecured = parse.GetValue(_secured),
        };
        if (!parse.GetValue(_ifAbsent)) return MembershipCall.RunAsync(context, client => client.Admin.InitAsync(request, cancellation: context.Interrupted));
        var wasMember = false;
        return MembershipCall.RunAsync(context, SendAsync, json: reply => InitDocument.Json(reply).Flag("changed", !wasMember));

        async ValueTask<InitReply> SendAsync(KvClient client)
        {
            try
            {
                return await client.Admin.InitAsync(request, cancellation: context.Interrupted);
            }
            catch (KvException refusal) when (refusal.Code == KvError.AlreadyInitialized)
            {
                wasMember = true;
                return await DescribeAsync(client, request, context.Interrupted);
            }
        }
    }

    /// <summary>Describes the cluster of a member. Its size may have changed since the bootstrap, so that is not compared.</summary>
    /// <exception cref="KvException">The cluster is not as asked.</exception>
    private static async Task<InitReply> DescribeAsync(KvClient client, InitRequest asked, CancellationToken interrupted)
    {
        var topology = await client.Admin.TopologyAsync(cancellation: interrupted);
        var difference = asked.Partitions != 0 && asked.Partitions != topology.PartitionCount ? $"has {topology.PartitionCount} partitions"
            : asked.IsSecured && client.Credentials is null ? "is open" : null;
        if (difference is not null)
            throw new KvException(KvError.AlreadyInitialized, $"this node is a member of a cluster that {difference}", Outcome.NotApplied);
        return new InitReply
        {
            IsMember = true,
            Size = (ushort)topology.Members.Count,
            Nodes = [.. topology.Members.Select(member => new InitMember(member.Node, member.Name, member.Address))],
        };
    }

    private static bool TryParsePartitions(string word, out long? value)
    {
        var ok = ushort.TryParse(word, out var number) && BitOperations.IsPow2(number) && number is >= Limits.MinPartitions and <= Limits.MaxPartitions;
        value = number;
        return ok;
    }
}
