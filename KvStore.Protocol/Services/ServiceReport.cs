using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Services;

/// <summary>
/// What a service tells a node about itself (docs/reference/services.md). The reply has no body.
/// <code>
/// process, u64 sequence, u64 time, u8 state, u8 1 = unsaved, string reason,
/// list of sources: bytes16 prefix, u8 1 = a single key, u128 digest
/// </code>
/// </summary>
/// <param name="Sequence">
/// Grows with each report of the process. Its top bit is set, and its lowest 16 bits are the <see cref="Marks"/>.
/// </param>
/// <param name="TimeMs">When the process made the report, by the clock of <see cref="ServiceProcess.Boot"/>.</param>
/// <param name="IsUnsaved">Whether the service cannot write its fallback file.</param>
/// <param name="Reason">May name keys, but never quotes a value or an application's message.</param>
internal sealed record ServiceReport(
    ServiceProcess Process, ulong Sequence, long TimeMs, ServiceState State, bool IsUnsaved, string Reason,
    IReadOnlyList<(ServiceSource Source, RecordDigest Digest)> Sources)
{
    public const int MaxBytes = 4 << 10;

    /// <summary>A service repeats its report after this time.</summary>
    public const int IntervalMs = 5_000;

    /// <summary>A service without a report for this long is silent.</summary>
    public const int SilentAfterMs = 3 * IntervalMs;

    /// <summary>The time that a report is assumed to need at most on its way to any node.</summary>
    public const int TransitMs = 1_000;

    private const long MaxTimeMs = 1L << 48;
    private const ulong MarksBit = 1UL << 63;

    /// <summary>False for a report of release 0.6, which a node drops.</summary>
    public bool HasMarks => Sequence >= MarksBit;

    public ServiceMarks Marks => HasMarks ? (ServiceMarks)(ushort)Sequence : ServiceMarks.None;

    public long UptimeMs => TimeMs - Process.StartedMs;

    public bool HasEnded => State is ServiceState.Stopped or ServiceState.Exited;

    /// <summary>Whether it is a run outside any unit that has never worked, as from a shell.</summary>
    public bool IsStray =>
        this is { State: ServiceState.Exited, Process.Unit: "" } && !Has(ServiceMarks.HasPassed);

    /// <summary>Whether its program has failed with the records, and might work with the previous ones.</summary>
    public bool BlamesRecords =>
        Has(ServiceMarks.HasFailed) && !Has(ServiceMarks.AwaitsTurn | ServiceMarks.HasCopyFailed);

    /// <summary>Why no service can have sent this report, or null.</summary>
    public string? Fault =>
        State > ServiceState.Exited ? $"{(byte)State} is not the state of a service"
        : Sources.Count == 0 ? "a service's report names at least one prefix"
        : Sources.Any(part => part.Source is { Prefix.Length: > Limits.KeyBytes } or { IsKey: true, Prefix: [] })
            ? $"a key has 1 to {Limits.KeyBytes} bytes"
        : Process.StartedMs < 0 || TimeMs < Process.StartedMs || TimeMs > MaxTimeMs
            ? "the times in the service's report are out of range"
        : null;

    public bool Has(ServiceMarks mark) => (Marks & mark) != 0;

    /// <summary>Returns this report with a higher sequence number.</summary>
    public ServiceReport Next(ServiceMarks marks) =>
        this with { Sequence = ((Sequence | ushort.MaxValue) + 1) | MarksBit | (ushort)marks };

    public void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        Write(ref writer);
        writer.Complete();
    }

    /// <exception cref="WireException">Too large, truncated or malformed.</exception>
    public static ServiceReport Decode(ReadOnlySpan<byte> body)
    {
        if (body.Length > MaxBytes)
            throw new WireException(WireError.Malformed, $"a service's report has at most {MaxBytes} bytes");
        var reader = new WireReader(body);
        var report = Read(ref reader);
        reader.End();
        return report;
    }

    public void Write(ref WireWriter writer)
    {
        Process.Write(ref writer);
        writer.UInt64(Sequence);
        writer.UInt64((ulong)TimeMs);
        writer.UInt8((byte)State);
        writer.Bool(IsUnsaved);
        writer.String(Reason);
        writer.List(Sources, static (ref element, part) =>
        {
            element.Bytes16(part.Source.Prefix);
            element.Bool(part.Source.IsKey);
            element.UInt128(part.Digest.Value);
        });
    }

    public static ServiceReport Read(ref WireReader reader) => new(
        ServiceProcess.Read(ref reader), reader.ReadUInt64(), (long)reader.ReadUInt64(),
        (ServiceState)reader.ReadUInt8(), reader.ReadBool(), reader.ReadString(), reader.ReadList(ReadSource, MaxBytes));

    private static (ServiceSource, RecordDigest) ReadSource(ref WireReader reader) =>
        (new(reader.ReadBytes16().ToArray(), reader.ReadBool()), new(reader.ReadUInt128()));
}
