using System.Buffers;
using System.IO.Pipelines;
using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl.Shared.Plans;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Data.Input;

/// <summary>The input of an import. A small one is read twice, because the command's stamp needs the number of its keys.</summary>
/// <param name="Stream">All of the input.</param>
/// <param name="Small">The same bytes, or null for a bulk load.</param>
internal sealed record ImportInput(Stream Stream, byte[]? Small)
{
    public static async Task<ImportInput> OfAsync(Stream input, CancellationToken cancellation)
    {
        if (input is { CanSeek: true, Length: > UndoOffer.MaxLoadBytes }) return new ImportInput(input, null);
        var pipe = PipeReader.Create(input, new StreamPipeReaderOptions(bufferSize: 64 << 10, leaveOpen: true));

        // A read of a pipe does not notice the token.
        var start = (await pipe.ReadAtLeastAsync(UndoOffer.MaxLoadBytes + 1, cancellation).AsTask().WaitAsync(cancellation)).Buffer;
        var small = start.Length <= UndoOffer.MaxLoadBytes ? start.ToArray() : null;
        pipe.AdvanceTo(start.Start);
        return new ImportInput(small is null ? pipe.AsStream() : new MemoryStream(small), small);
    }

    /// <summary>Returns each key that the import may write, once. Null for a bulk load.</summary>
    /// <param name="nowMs">The time by which records have expired. The import must not use an earlier one.</param>
    public async Task<HashSet<ReadOnlyMemory<byte>>?> KeysAsync(
        ImportFormat? format, byte[] prefix, long offset, ulong nowMs, CancellationToken cancellation)
    {
        if (Small is null) return null;
        var keys = new HashSet<ReadOnlyMemory<byte>>(KeyComparer.Instance);
        using var text = new MemoryStream(Small);
        try
        {
            if (format is ImportFormat.Env or ImportFormat.Dotenv)
            {
                var dialect = format == ImportFormat.Dotenv ? EnvironmentDialect.Dotenv : EnvironmentDialect.Env;
                var puts = await EnvironmentRecords.LoadAsync(text, prefix, dialect, _ => { }, findsSecrets: false, cancellation);
                keys.UnionWith(puts.Values.Select(put => put.Key));
                return keys;
            }

            var records = new ImportRecords(format, prefix, () => nowMs);
            var reader = records.ReaderOf(text);
            var next = await reader.FirstAsync(offset, cancellation);
            for (; next is { } record && keys.Count <= ChangeStamp.MaxKeys; next = await reader.NextAsync(cancellation))
                if (records.PutOf(record) is { } put) keys.Add(put.Key.ToArray());
        }
        catch (FormatException)
        {
            // The import stops at the same place, and reports the error.
        }

        return keys;
    }
}
