using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Transport;

/// <summary>Converts revisions between the node's form and that of operations and replies.</summary>
internal static class WireRevisions
{
    public static WireRevision ToWire(this Revision revision) => new(
        revision.Version.Term.Value, revision.Version.Index.Value, revision.Timestamp.Ticks, revision.Timestamp.Node.Value);

    public static Revision FromWire(this WireRevision revision) => new(
        new Primitives.Version(new Term(revision.Term), new LogIndex(revision.Index)), new HybridTimestamp(revision.Ticks, new NodeId(revision.Node)));
}
