using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>
/// The counters of client requests since the node's process started. Two samples give the rates.
/// <code>u64 reads, u64 writes, u64 failures</code>
/// </summary>
/// <param name="Reads">The reads that were answered.</param>
/// <param name="Writes">The writes that were answered.</param>
/// <param name="Failures">Requests that were refused, or have an unknown outcome.</param>
public readonly record struct RequestCounts(ulong Reads, ulong Writes, ulong Failures)
{
    internal void Encode(ref WireWriter writer)
    {
        writer.UInt64(Reads);
        writer.UInt64(Writes);
        writer.UInt64(Failures);
    }

    internal static RequestCounts Decode(ref WireReader reader) => new(reader.ReadUInt64(), reader.ReadUInt64(), reader.ReadUInt64());
}
