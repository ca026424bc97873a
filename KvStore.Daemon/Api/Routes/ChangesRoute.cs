using System.Buffers.Binary;
using System.Buffers.Text;
using System.Diagnostics;
using KvStore.Daemon.Listeners.Http;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Checksums;
using KvStore.Protocol.Client.Watching;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Api.Routes;

/// <summary>
/// Passes the polls of the native watch on. It is a POST only because the positions may not fit into a URL.
/// <code>position: a poll's list of positions, u32 checksum of prefix, number of partitions and that list</code>
/// </summary>
internal static class ChangesRoute
{
    /// <summary>About the size of a change in JSON, without its key and value.</summary>
    private const int ChangeBytes = 200;

    public static Route Route { get; } = new(
        "POST", "/v1/changes", "changes",
        "Returns the changes that update a client's copy of a prefix of any size.", ServeAsync)
    {
        Parameters = [Parameters.Prefix, Parameters.Timeout],
        Body = (Success.Bytes, "the previous response's field position; empty for a new copy"),
        MaxBodyBytes = 6 << 20,
        Successes = [new(200, "the changes, and the next position", (Success.Json, [ChangesDocument.Schema]))],
    };

    private static async ValueTask<HttpResponse> ServeAsync(ApiRequest request)
    {
        var (prefix, partitions) = (request.Bytes(Parameters.Prefix) ?? [], request.Calls.Topology.PartitionCount);
        var seed = Crc32C.Append(Crc32C.Of(prefix), BitConverter.GetBytes(partitions));
        var round = new ChangesRound(prefix, partitions, PositionsIn(request.Body.Span.Trim(" \r\n"u8), seed));
        var began = Stopwatch.GetTimestamp();
        do
        {
            while (round.TakePolls() is [_, ..] polls)
                await Task.WhenAll(polls.Select(poll => PollAsync(request, round, poll)));
        }
        while (Stopwatch.GetElapsedTime(began) < request.Calls.Timeout / 4 && round.TryContinue());

        var changes = round.News.SelectMany(news => news.Changes, (_, change) => change.Record).ToList();
        var fields = changes.SelectMany(record => (ReadOnlyMemory<byte>[])[record.Key, record.Value]);
        var position = TextOf(round.Positions, seed);
        var isCompact = await request.Calls.ReserveJsonAsync(
            fields, position.Length + (ChangeBytes * changes.Count), copies: 2, mayBeCompact: true);
        using var document = new ChangesDocument(round, position).Json(isCompact);
        return HttpResponse.Json(document.Finish());
    }

    private static async Task PollAsync(ApiRequest request, ChangesRound round, ChangesRequest poll)
    {
        var reply = await ((IPollTransport)request.Calls).PollAsync(poll);
        await request.Calls.LeaveLoopForAsync(reply.Partitions.Sum(news => (long)news.Changes.Count * ChangeBytes));
        lock (round)
        {
            var before = round.Bytes;
            round.OnReply(poll, reply);
            if (round.Bytes < before) request.Connection.Reservation.Release(before - round.Bytes);
            else if (!request.Connection.Reservation.TryAdd(round.Bytes - before)) throw ApiErrors.NoMemory();
        }
    }

    private static string TextOf(FeedPosition[] positions, uint seed)
    {
        using var buffer = new FrameBuffer();
        var writer = new WireWriter(buffer);
        writer.List(positions, FeedPosition.Write);
        writer.Complete();
        byte[] bytes = [.. buffer.Written, 0, 0, 0, 0];
        BinaryPrimitives.WriteUInt32LittleEndian(bytes.AsSpan(^sizeof(uint)), Crc32C.Append(seed, buffer.Written));
        return Base64Url.EncodeToString(bytes);
    }

    private static FeedPosition[]? PositionsIn(ReadOnlySpan<byte> text, uint seed)
    {
        if (text.IsEmpty) return null;
        try
        {
            var bytes = Base64Url.DecodeFromUtf8(text);
            var reader = new WireReader(bytes);
            var positions = reader.ReadList(FeedPosition.Read, Limits.MaxPartitions);
            if (reader.ReadUInt32() == Crc32C.Append(seed, bytes.AsSpan(..^sizeof(uint)))) return positions;
        }
        catch (Exception failure) when (failure is FormatException or WireException)
        {
            // The error below has the remedy.
        }

        throw ApiErrors.Invalid(
            "the body is no position of this prefix and cluster",
            "send the position without quotes, or begin a new copy with an empty body");
    }
}
