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
        var measured = new List<KeyWrite>();
        foreach (var some in writes.Chunk(Limits.GetKeys))
        {
            var sizes = await context.Retry.RunAsync(
                _ => ReadSizesAsync(some.Select(write => write.Key), ConsistencyOf(mode), client, context.Interrupted),
                context.Interrupted);
            measured.AddRange(some.Zip(sizes, (write, size) => write with { OldBytes = size }));
        }

        return measured;
    }

    /// <summary>Returns <see cref="OldBytes"/> for the keys of one request.</summary>
    public static async Task<int?[]> ReadSizesAsync(
        IEnumerable<ReadOnlyMemory<byte>> keys, ReadConsistency consistency, KvClient client, CancellationToken cancel)
    {
        GetKey[] asked = [.. keys.Select(key => new GetKey(key))];
        var request = new OtherRequest(
            FrameType.Get, body => GetRequest.Encode(body, consistency, asked, sizesOnly: true), isRepeatable: true);
        var reads = await client.AskAsync(Target.AnyNode, request, GetReply.Decode, default, cancel);
        return Array.ConvertAll(reads, read => read switch
        {
            { Error: not KvError.None } => throw read.Failure,
            { Found: true, Lease: 0 } => (int)read.OmittedBytes + read.Value.Length,
            _ => (int?)null,
        });
    }
}
