using System.CommandLine;
using System.Numerics;
using KvStore.Daemon.Ctl.Arguments;
using KvStore.Daemon.Ctl.Legacy;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Commands.Cluster;

/// <summary>`cluster init`: the local node bootstraps a cluster, and the command prints the invitation for the other nodes.</summary>
internal sealed class ClusterInitCommand : CtlCommand
{
    private readonly Option<long?> _size =
        Parameters.Number("--size", "N", "number of nodes in the initial cluster (default 3)", Limits.MinNodes, Limits.MaxNodes);

    private readonly Option<long?> _partitions = Parameters.Word<long?>(
        "--partitions", "P", "number of partitions: a power of two, fixed for the cluster's lifetime (default 20 per node, rounded up to a power of two)",
        $"a power of two from {Limits.MinPartitions} to {Limits.MaxPartitions}", TryParsePartitions, otherwise: null);

    private readonly Option<string?> _address = MembershipCall.AddressOption();

    private readonly Option<bool> _secured = Parameters.Flag("--secured", "require TLS and client tokens even though the node listens only on loopback");

    private readonly InitWithNodes _legacy;

    public ClusterInitCommand() : base("init", "bootstrap a new cluster and print an invitation", "sudo kvctl cluster init")
    {
        foreach (Option option in (Option[])[_size, _partitions, _address, _secured]) Options.Add(option);
        _legacy = new InitWithNodes(this, _size, _address, _secured);
    }

    public override string Details =>
        "Run this on the first host. Then run 'kvctl cluster join' with the invitation (a join token) on each of the others. "
        + "The cluster starts when --size nodes have joined.";

    public override bool IsForOwnNode(ParseResult parse) => true;

    public override Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        if (_legacy.IsAsked(parse)) return _legacy.RunAsync(parse, context, parse.GetValue(_partitions));
        var request = new InitRequest
        {
            Size = (ushort)(parse.GetValue(_size) ?? 0),
            Partitions = (uint)(parse.GetValue(_partitions) ?? 0),
            Address = parse.GetValue(_address) ?? "",
            IsSecured = parse.GetValue(_secured),
        };
        return MembershipCall.RunAsync(context, client => client.Admin.InitAsync(request, cancellation: context.Interrupted));
    }

    private static bool TryParsePartitions(string word, out long? value)
    {
        var ok = ushort.TryParse(word, out var number) && BitOperations.IsPow2(number) && number is >= Limits.MinPartitions and <= Limits.MaxPartitions;
        value = number;
        return ok;
    }
}
