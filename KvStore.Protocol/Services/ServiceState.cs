namespace KvStore.Protocol.Services;

/// <summary>What a service has done with the records that its digests name. The numbers go on the wire.</summary>
internal enum ServiceState : byte
{
    /// <summary>It is still trying them.</summary>
    Trial = 0,

    /// <summary>It runs with their values now, and has passed its trial.</summary>
    Current = 1,

    /// <summary>It runs with other values.</summary>
    Behind = 2,

    /// <summary>It has refused them, or has failed repeatedly with them.</summary>
    Rejected = 3,

    /// <summary>It has ended cleanly.</summary>
    Stopped = 4,

    /// <summary>It has ended with a failure.</summary>
    Exited = 5,

    /// <summary>It has not reported for a while. Only the judge of a rollout assigns this state.</summary>
    Silent = 6,
}
