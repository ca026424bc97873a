using KvStore.Daemon.Undo;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Data.Queries;

/// <summary>`get --at`: reads the record that a key had at a place of its history.</summary>
internal static class PastRead
{
    public static async Task<ReadResult> GetAsync(KvClient client, byte[] key, HistoryPoint point, CancellationToken cancellation)
    {
        var reader = await client.HistoryReaderAsync(cancellation);
        var history = await reader.ReadAsync(key, point.TimeMs);
        var past = Verdict.At(history, point, (long)client.ClusterTimeMs);
        if ((past.IsAssumed ? Obstacle.NotRecorded(key) : past.Obstacle) is { } obstacle) throw obstacle.Refusal();
        if (past.Record is { } record) past = past with { Record = await reader.WithValueAsync(key, record) };
        if (past.Record is { Value: null } large)
        {
            // A large value enters the history only when it is replaced.
            var current = await client.GetAsync(key.AsMemory(), ReadOptions.Quorum, cancellation);
            return current.Found && current.Revision == large.Revision ? current : throw Obstacle.ValueNotKept(key, large).Refusal();
        }

        return new ReadResult
        {
            Found = past.Record is not null,
            Value = past.Record?.Value ?? default,
            Revision = past.Record?.Revision ?? WireRevision.None,
            ExpiresAtMs = past.Record?.ExpiresAtMs,
            Achieved = ReadConsistency.Quorum,
            FromPrimary = true,
            StalenessMs = 0,
        };
    }
}
