namespace KvStore.Tests.Simulation.Planted;

/// <summary>Mistakes with idempotency ids.</summary>
internal static class IdBugs
{
    private const string IdempotencyTable = "KvStore.Core/Node/StateMachine/IdempotencyTable.cs";

    public static IReadOnlyList<PlantedBug> All { get; } =
    [
        new("id-forgotten-in-snapshot", "a Raft snapshot has the ids that are known",
            new PlantedEdit(
                "KvStore.Core/Storage/PartitionExport.cs", "SnapshotChunk.AppendRecord(_chunk, cursor);",
                "if (cursor.Key[StorageKey.PrefixBytes - 1] != StorageKey.SystemSpace || cursor.Key[StorageKey.PrefixBytes] != (byte)'i') "
                + "SnapshotChunk.AppendRecord(_chunk, cursor);")),
        new("verdict-for-another-request", "an id belongs to one request",
            new PlantedEdit(IdempotencyTable, "known.RequestHash == request.RequestHash || IsOutcomeQuery(payload)", "true")),
        new("id-ends-by-wall-clock", "log time ends an id",
            new PlantedEdit(
                "KvStore.Core/Node/Replicas/ApplyQueue.cs", "writes.IsAwaited(index, term)",
                "(Planted.WallMs = shard.Context.Clock.WallMs) > 0 && writes.IsAwaited(index, term)"),
            new PlantedEdit(IdempotencyTable, "IdempotencyId.EndOf(request.Id) <= (ulong)nowMs", "IdempotencyId.EndOf(request.Id) <= (ulong)Planted.WallMs")),
        new("id-not-remembered", "a write with an id takes effect once",
            new PlantedEdit(IdempotencyTable, "isDecided = first is not null;", "first = null; isDecided = false;")),
        new("id-bound-too-low", "the bound on the expiry of ids rises before a flush",
            new PlantedEdit("KvStore.Core/Storage/IdExpiryBound.cs", "Math.Max(_addedMs, expiryMs)", "_addedMs"))
        {
            Story = "A_retry_is_recognized_on_either_side_of_the_bound",
        },
    ];
}
