using KvStore.Core.Io;
using KvStore.Core.Node.Cluster.OldCopies;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node;

/// <summary>
/// The starts that a removed member has admitted. It gets no more peer connections, but it may be the only node that can prove an old copy, and the only one
/// with the writes that the copy lacks (see <see cref="OldCopyDetector"/>).
/// </summary>
internal sealed class RemovedWitness
{
    private readonly KnownStarts _history;

    /// <summary>Reads the data directory of a node that does not run.</summary>
    /// <exception cref="DiskException">A file cannot be read.</exception>
    public RemovedWitness(IFileSystem files, string directory, INodeLog log)
    {
        var marks = PeerWatermarks.Open(files, directory, log).All()
            .Select(mark => new AdmittedStart(mark.Peer, "", mark.Boot, mark.Durable, mark.Durable));
        _history = StartsFile.Read(files, directory, log).History.Merge(marks);
    }

    /// <summary>Encodes the request that a member answers with <see cref="Requests.Coordinator.CompareStarts"/>.</summary>
    public byte[] Encode()
    {
        var body = new ByteBuffer();
        _history.Encode(body);
        return body.Written.ToArray();
    }

    /// <summary>Returns why this node must keep its data according to a member's answer, or null if it need not.</summary>
    /// <exception cref="WireException">The answer is malformed.</exception>
    public string? ReasonToKeepData(ReadOnlySpan<byte> answer)
    {
        var merged = _history.Merge(KnownStarts.Decode(answer).Starts);
        return _history.IsWitnessOf(merged) ? DivergedLogException.OfWitness(merged.OnOldCopies).Message : null;
    }
}
