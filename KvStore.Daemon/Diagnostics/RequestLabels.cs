namespace KvStore.Daemon.Diagnostics;

/// <summary>Label `mode`: the consistency that was asked for.</summary>
internal enum RequestMode
{
    Fast,
    Strong,
    Local,
    Quorum,
}

/// <summary>Label `result`. For writes it follows the outcome that was reported, not the name of the error.</summary>
internal enum RequestResult
{
    Ok,

    /// <summary>The key does not exist.</summary>
    NotFound,

    /// <summary>The condition of a compare-and-set does not hold.</summary>
    ConditionFailed,

    /// <summary>A write that was definitely not applied, or a read that was not answered.</summary>
    Refused,

    /// <summary>A write whose outcome is unknown.</summary>
    Unknown,
}
