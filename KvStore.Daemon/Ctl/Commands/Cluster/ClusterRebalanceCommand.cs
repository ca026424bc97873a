using System.CommandLine;
using KvStore.Daemon.Ctl.Arguments;
using KvStore.Daemon.Input;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Commands.Cluster;

/// <summary>`cluster rebalance`: spreads the data again.</summary>
internal sealed class ClusterRebalanceCommand : ChangeCommand
{
    private readonly Option<string[]> _weights = Parameters.Repeated("--weight", "NODE=W", "set a node's relative share of the data, from 1 to 64 (default 1)");

    public ClusterRebalanceCommand()
        : base("rebalance", "redistribute replicas across the nodes", "kvctl cluster rebalance --weight n4=2") => Options.Add(_weights);

    protected override ChangeRequest RequestOf(ParseResult parse) => new ChangeRequest.Rebalance([.. parse.GetValue(_weights)!.Select(Read)]);

    private static (string Node, uint Weight) Read(string word) =>
        word.LastIndexOf('=') is var at and > 0 && uint.TryParse(word[(at + 1)..], out var weight)
            ? (word[..at], weight)
            : throw new UsageException($"--weight: '{word}' is not NODE=W with a whole number from 1 to 64, such as n4=2");
}
