using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Reporting;

/// <summary>Maps node IDs to the names in the topology, including those of removed nodes. An unknown ID becomes n1, n2 and so on.</summary>
internal sealed class NodeNames
{
    public static readonly NodeNames Numbers = new([]);

    private readonly Dictionary<ushort, string> _names = [];

    public NodeNames(TopologyReply topology)
    {
        foreach (var operation in topology.Operations) _names[operation.Node] = operation.Name;
        foreach (var former in topology.Former) _names[former.Node] = former.Name;
        foreach (var member in topology.Members)
        {
            if (member.Name.Length > 0) _names[member.Node] = member.Name;
        }
    }

    public NodeNames(IEnumerable<(ushort Node, string Name)> members) => _names = members.Where(member => member.Name.Length > 0).ToDictionary();

    /// <summary>The node's name; null for no node (0).</summary>
    public string? this[ushort node] => node == 0 ? null : _names.GetValueOrDefault(node) ?? Numbered(node);

    public IEnumerable<string> All(IEnumerable<ushort> nodes) => nodes.Select(node => this[node]).OfType<string>();

    /// <summary>It must not look like the name of another node: n3 may have replaced the node with the number 3.</summary>
    private string Numbered(ushort node) => _names.ContainsValue($"n{node}") ? $"node {node}" : $"n{node}";
}
