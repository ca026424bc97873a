namespace KvStore.Core.Timelines;

/// <summary>What took the time of a request.</summary>
internal enum StepKind : byte
{
    /// <summary>The node that was asked looked for the primary. It takes long if there is none.</summary>
    Search,

    /// <summary>A network hop from one node to another, until the receiver took the request up.</summary>
    Way,

    /// <summary>The request was queued behind others on the node.</summary>
    Queue,

    /// <summary>The WAL was written and synced.</summary>
    Fsync,

    /// <summary>The primary did not know yet that a majority has the write, or still follows it.</summary>
    Confirmation,

    /// <summary>A record was read from the disk.</summary>
    Read,

    /// <summary>The write was applied, and the answer made.</summary>
    Answer,

    /// <summary>Another node had the request, and nothing more is known.</summary>
    Elsewhere,
}

/// <summary>A part of the time of a request. Steps of different nodes may overlap.</summary>
/// <param name="AtUs">When it began, in microseconds since the request had come to the first node.</param>
internal readonly record struct TimelineStep(StepKind Kind, ushort Node, uint AtUs, uint TookUs)
{
    /// <summary>The destination of a <see cref="StepKind.Way"/>, or the node that has the request. Otherwise 0.</summary>
    public ushort To { get; init; }

    /// <summary>How many records one fsync made durable. Otherwise 0.</summary>
    public uint Records { get; init; }

    /// <summary>Returns a description for display.</summary>
    /// <param name="nameOf">The name of a node.</param>
    public string Describe(Func<ushort, string> nameOf) => Kind switch
    {
        StepKind.Search => "search for the primary",
        StepKind.Way => $"hop to {nameOf(To)}",
        StepKind.Queue => "queue",
        StepKind.Fsync => "fsync",
        StepKind.Confirmation => "confirmation",
        StepKind.Read => "read",
        StepKind.Answer => "answer",
        _ => $"answer of {nameOf(To)}",
    };
}
