namespace KvStore.Daemon.Ctl.Services.Turns;

/// <summary>What a service needs of its rollout's turn.</summary>
internal enum TurnNeed
{
    /// <summary>It keeps the turn if it has it: it starts, stops, is in its trial, or has failed.</summary>
    Keep,

    /// <summary>It would stop its program for a change, but its watch is stale.</summary>
    Later,

    /// <summary>It wants to stop its program for a change.</summary>
    Take,

    /// <summary>It fails its check after its trial, so no other instance should stop before it.</summary>
    Block,

    /// <summary>It has passed a trial with the latest values, and its watch is current.</summary>
    Release,
}
