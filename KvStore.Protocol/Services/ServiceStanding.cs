namespace KvStore.Protocol.Services;

/// <summary>The part of a report that changes while a service runs.</summary>
/// <param name="Digests">For each source, the digest of the records that it is about. Null if they are unknown.</param>
/// <param name="Reason">See <see cref="ServiceReport.Reason"/>.</param>
internal readonly record struct ServiceStanding(ServiceState State, RecordDigest[]? Digests, string Reason = "")
{
    /// <summary>The reason of a service that has not read its records yet.</summary>
    public const string Starting = "it is starting";

    /// <summary>How the reason begins if the service keeps the values of an empty prefix.</summary>
    public const string Emptied = "no key is left under";

    public ServiceMarks Marks { get; init; }

    /// <summary>Whether the service cannot write its fallback file.</summary>
    public bool IsUnsaved { get; init; }

    public ServiceStanding With(ServiceMarks marks) => this with { Marks = Marks | marks };
}
