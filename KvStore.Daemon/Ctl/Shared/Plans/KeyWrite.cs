using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Shared.Plans;

/// <summary>The sizes of one write of a command, which decide whether the history can keep it.</summary>
/// <param name="OldBytes">The size of the value that it replaces or deletes. Null if there is none.</param>
internal readonly record struct KeyWrite(ReadOnlyMemory<byte> Key, int NewBytes, int? OldBytes = null)
{
    /// <summary>A fast command must not wait for a majority.</summary>
    public static ReadConsistency ConsistencyOf(WriteMode mode) =>
        mode == WriteMode.Strong ? ReadConsistency.Quorum : ReadConsistency.Local;

    /// <summary>
    /// Adds the sizes of the stored values, without reading those. A record with a lease counts as absent.
    /// </summary>
    public static async Task<List<KeyWrite>> MeasureAsync(
        IEnumerable<KeyWrite> writes, WriteMode mode, KvClient client, CtlContext context)
    {
        var consistency = ConsistencyOf(mode);
        var measured = new List<KeyWrite>();
        foreach (var some in writes.Chunk(Limits.GetKeys))
        {
            var keys = Array.ConvertAll(some, write => new GetKey(write.Key, default));
            var reads = await context.Retry.RunAsync(_ => ReadAsync(keys), context.Interrupted);
            measured.AddRange(some.Zip(reads, (write, read) => write with
            {
                OldBytes = read is { Found: true, Lease: 0 } ? (int)read.OmittedBytes + read.Value.Length : null,
            }));
        }

        return measured;

        async Task<ReadResult[]> ReadAsync(GetKey[] keys)
        {
            var request = new OtherRequest(
                FrameType.Get, body => GetRequest.Encode(body, consistency, keys, sizesOnly: true), isRepeatable: true);
            var reads = await client.AskAsync(Target.AnyNode, request, GetReply.Decode, default, context.Interrupted);
            foreach (var read in reads)
                if (read.Error != KvError.None) throw read.Failure;
            return reads;
        }
    }
}
