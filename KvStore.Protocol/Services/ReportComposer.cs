using System.Text;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Services;

/// <summary>Turns the standings of one process into its reports. It has no clock and no I/O.</summary>
internal sealed class ReportComposer
{
    private const int MaxReasonBytes = 600;
    private const string Ellipsis = "...";
    private const ServiceMarks OfFailure =
        ServiceMarks.HasFailed | ServiceMarks.AwaitsTurn | ServiceMarks.HasCopyFailed;

    /// <summary>The bytes that the prefixes leave for a reason.</summary>
    private readonly int _room;

    private ServiceReport _report;
    private ServiceMarks _marks;

    /// <param name="marks">Those that all reports have.</param>
    public ReportComposer(ServiceProcess process, IReadOnlyList<ServiceSource> sources, ServiceMarks marks = default)
    {
        _report = new(
            process, Sequence: 0, TimeMs: 0, ServiceState.Trial, IsUnsaved: false, Reason: "",
            [.. sources.Select(source => (source, RecordDigest.Unknown))]);
        using var bytes = new FrameBuffer();
        _report.Encode(bytes);
        (_room, _marks) = (Math.Min(ServiceReport.MaxBytes - bytes.Written.Length, MaxReasonBytes), marks);
    }

    /// <summary>Whether the prefixes fit into a report.</summary>
    public bool Fits => _room >= 0;

    public ServiceProcess Process => _report.Process;

    public bool HasEnded => _report.HasEnded;

    /// <returns>Whether the next report differs from the last. After the end, none does.</returns>
    public bool Set(ServiceStanding standing)
    {
        const ServiceMarks Lasting = ServiceMarks.HasPassed | ServiceMarks.NamesLacks;
        var marks = standing.Marks | (_marks & Lasting) | standing.State switch
        {
            ServiceState.Current => ServiceMarks.HasPassed,
            ServiceState.Rejected when !standing.Marks.HasFlag(ServiceMarks.IsUnhealthy) => ServiceMarks.HasFailed,
            _ => ServiceMarks.None,
        };
        if (standing.Reason.StartsWith(ServiceStanding.Emptied, StringComparison.Ordinal))
            marks |= ServiceMarks.IsEmptied;
        var sources = _report.Sources
            .Select((part, place) => (part.Source, standing.Digests?[place] ?? RecordDigest.Unknown)).ToList();
        var next =
            _report with { State = standing.State, Reason = Fit(standing.Reason), IsUnsaved = standing.IsUnsaved };
        if (HasEnded || (next == _report && marks == _marks && sources.SequenceEqual(_report.Sources))) return false;
        (_report, _marks) = (next with { Sources = sources }, marks);
        return true;
    }

    /// <summary>
    /// Sets the last state. An exit keeps the failure of the last standing, and a clean stop does not.
    /// </summary>
    public bool End(ServiceState state, string reason) =>
        Set(new ServiceStanding(state, [.. _report.Sources.Select(part => part.Digest)], reason)
        {
            Marks = _marks & (ServiceMarks.HasTurn
                | (state == ServiceState.Exited ? OfFailure : 0)),
        });

    /// <param name="nowMs">The time since the host's boot.</param>
    public ServiceReport Next(long nowMs) => _report = _report.Next(_marks) with { TimeMs = nowMs };

    private string Fit(string reason)
    {
        if (Encoding.UTF8.GetByteCount(reason) <= _room) return reason;
        if (_room < Ellipsis.Length) return "";
        System.Text.Unicode.Utf8.FromUtf16(reason, new byte[_room - Ellipsis.Length], out var chars, out _);
        return reason[..chars] + Ellipsis;
    }
}
