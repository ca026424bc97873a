using System.CommandLine;
using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Input;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Cluster;

/// <summary>`cluster rebalance`: spreads the data again, with other weights, zones or teams.</summary>
internal sealed class ClusterRebalanceCommand : ChangeCommand
{
    private readonly Option<string[]> _weights = Symbols.Repeated("--weight", "NODE=W", "set a node's relative share of the data, from 1 to 64 (default 1)");
    private readonly Option<string[]> _zones = Symbols.Repeated("--zone", "NODE=ZONE", "set a node's zone, or remove it with NODE=");
    private readonly Option<string?> _prefer = Symbols.Text("--prefer-zone", "A,B", "keep the primaries in the first of these zones that is healthy");
    private readonly Option<bool> _noPrefer = Symbols.Flag("--no-prefer-zone", "spread the primaries over all zones again");
    private readonly Option<bool> _regroup = Symbols.Flag("--regroup", "form teams of three nodes that share their partitions");

    public ClusterRebalanceCommand() : base("rebalance", "redistribute replicas across the nodes", "kvctl cluster rebalance --weight n4=2")
    {
        AddOptions(_weights, _zones, _prefer, _noPrefer, _regroup, Doubt.Option());
        Exclusive(_prefer, _noPrefer);
    }

    /// <exception cref="UsageException">The word is not the name of a zone.</exception>
    public static string Zone(string option, string word) =>
        ConfigValues.IsName(word) ? word : throw new UsageException($"{option}: '{word}' is not a zone, which has {ConfigValues.NameRule}");

    /// <summary>Weights alone go in the request that all releases know.</summary>
    protected override ChangeRequest RequestOf(ParseResult parse)
    {
        var request = new ChangeRequest.Rearrange
        {
            Weights = [.. parse.GetValue(_weights)!.Select(ReadWeight)],
            Zones = [.. parse.GetValue(_zones)!.Select(ReadZone)],
            PreferredZones = parse.GetValue(_noPrefer) ? [] : parse.GetValue(_prefer)?.Split(',').Select(zone => Zone(_prefer.Name, zone.Trim())).ToList(),
            Regroups = parse.GetValue(_regroup),
        };
        return request is { Zones: [], PreferredZones: null, Regroups: false } ? new ChangeRequest.Rebalance(request.Weights) : request;
    }

    private static (string Node, uint Weight) ReadWeight(string word) =>
        word.LastIndexOf('=') is var at and > 0 && uint.TryParse(word[(at + 1)..], out var weight)
            ? (word[..at], weight)
            : throw new UsageException($"--weight: '{word}' is not NODE=W with a whole number from 1 to 64, such as n4=2");

    private static (string Node, string Zone) ReadZone(string word) => word.Split('=') switch
    {
        [{ Length: > 0 } node, ""] => (node, ""),
        [{ Length: > 0 } node, var zone] => (node, Zone("--zone", zone)),
        _ => throw new UsageException($"--zone: '{word}' is not NODE=ZONE, such as n4=berlin. Repeat the option for each node"),
    };
}
