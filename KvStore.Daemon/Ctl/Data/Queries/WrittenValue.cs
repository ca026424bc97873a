using System.IO.Hashing;
using KvStore.Daemon.Ctl.Shared.Plans;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Data.Queries;

/// <summary>Enough of a put to tell whether it would replace another value.</summary>
internal readonly record struct WrittenValue(KeyWrite Write, UInt128 Hash)
{
    /// <summary>The size of the stored values that are read together.</summary>
    private const int ReadBytes = 4 << 20;

    public static WrittenValue Of(WriteOperation put) =>
        new(new KeyWrite(put.Key.ToArray(), put.Value.Length), XxHash128.HashToUInt128(put.Value.Span));

    /// <summary>
    /// Returns a key that has another value than it is to get, or null. It reads only values of equal size.
    /// </summary>
    public static async Task<ReadOnlyMemory<byte>?> FirstReplacingAsync(
        WrittenValue[] values, WriteMode mode, KvClient client, CtlContext context)
    {
        var writes = await KeyWrite.MeasureAsync(values.Select(value => value.Write), mode, client, context);
        if (writes.FindIndex(write => write.OldBytes is { } old && old != write.NewBytes) is >= 0 and var place)
            return writes[place].Key;
        var options = new ReadOptions { Consistency = KeyWrite.ConsistencyOf(mode) };
        var atOnce = Math.Max(1, ReadBytes / (1 + writes.Max(write => write.NewBytes)));
        foreach (var some in values.Where((_, at) => writes[at].OldBytes is not null).Chunk(atOnce))
        {
            var keys = Array.ConvertAll(some, value => value.Write.Key);
            foreach (var (value, read) in some.Zip(await client.GetManyAsync(keys, options, context.Interrupted)))
            {
                if (read.Error != KvError.None) throw read.Failure;
                if (read.Found && XxHash128.HashToUInt128(read.Value.Span) != value.Hash) return value.Write.Key;
            }
        }

        return null;
    }
}
