using System.Globalization;
using System.Text;
using KvStore.Daemon.Ctl.Framework.Output;
using KvStore.Daemon.Ctl.Shared.Plans;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.History.Documents;

/// <summary>The table of `history show`, newest first. On a terminal it has local times, and fits the width.</summary>
internal sealed class KeyHistoryTable
{
    private const int ShownBytes = 200;

    /// <summary>Values and authors are cut to fit, but not below this. Keys stay whole, so that they can be copied.</summary>
    private const int MinColumns = 12;

    private readonly List<Row> _rows = [];

    public required bool HasKeys { get; init; }

    public required bool HasValues { get; init; }

    public bool HasDoubt => _rows.Exists(row => row.Change.Doubt is not null);

    public required bool MasksSecrets { get; init; }

    public void Add(KeyHistory history, RecordedChange change, string? diff)
    {
        var isMasked = MasksSecrets && (SecretKeys.Matches(history.Key.Span)
            || history.Changes.Any(one => one.Value is { } value && SecretKeys.AreIn(value.Span)));
        var message = change.By.Message is { Length: > 0 } text ? $": {KeyText.Display(Encoding.UTF8.GetBytes(text))}" : "";
        _rows.Add(new Row(
            change with { Value = null }, KeyText.Display(history.Key.Span), KeyChangeDocument.AuthorOf(history, change) + message,
            isMasked && change.Found ? SecretKeys.Mask : ValueOf(change), isMasked && diff is not null ? SecretKeys.Mask : diff));
    }

    public string Text(CtlStreams streams)
    {
        if (_rows.Count == 0) return "The history has no such changes.\n";
        var rows = _rows.OrderByDescending(row => (row.Change.TimeMs, row.Change.Kind == RecordedChangeKind.Purge, row.Change.Revision.Index)).ToList();
        var columns = ColumnsOf(rows, streams);
        if (streams.OutIsTerminal) Fit(columns, streams.ScreenSize().Columns);

        var table = new TextTable([.. columns.Select(column => column[0])]);
        for (var line = 1; line <= rows.Count; line++) table.Add([.. columns.Select(column => column[line])]);
        return string.Concat($"{table}".Split('\n')[..^1].Select((line, at) => $"{line}\n{(at == 0 ? "" : ValueDiff.Indented(rows[at - 1].Diff))}"));
    }

    /// <summary>Each column begins with its heading.</summary>
    private List<string[]> ColumnsOf(List<Row> rows, CtlStreams streams)
    {
        var isShort = streams.OutIsTerminal;
        var timeText = TimeFormatOf(rows.Select(row => row.Change.TimeMs), streams);
        List<string[]> columns = [Column("TIME", row => (row.Change.Doubt is null ? "" : "~") + timeText(row.Change.TimeMs))];
        if (!isShort || !HasKeys) columns.Add(Column("REVISION", row => row.Change.Revision.IsNone ? "" : row.Change.Revision.VersionText));
        columns.Add(Column("CHANGE", row => KeyChangeDocument.NameOf(row.Change.Kind) + (row.Change.MergedMs == 0 ? "" : " (merged)")));
        columns.Add(Column("BY", row => row.By));
        if (HasKeys) columns.Insert(isShort ? 2 : columns.Count, Column("KEY", row => row.Key));
        if (HasValues) columns.Add(Column("VALUE", row => row.Value));
        return columns;

        string[] Column(string heading, Func<Row, string> cell) => [heading, .. rows.Select(cell)];
    }

    /// <summary>Returns a format that --to reads back. On a terminal, it has a date unless all changes are of today.</summary>
    public static Func<long, string> TimeFormatOf(IEnumerable<long> timesMs, CtlStreams streams)
    {
        if (!streams.OutIsTerminal) return DocumentWriter.MomentText;
        var time = streams.Time;
        var today = time.GetLocalNow().Date;
        var format = timesMs.All(timeMs => Local(timeMs).Date == today) ? "HH:mm:ss" : "yyyy-MM-dd HH:mm:ss";
        return timeMs => Local(timeMs).ToString(format, CultureInfo.InvariantCulture);

        DateTimeOffset Local(long timeMs) => TimeZoneInfo.ConvertTime(DateTimeOffset.FromUnixTimeMilliseconds(timeMs), time.LocalTimeZone);
    }

    private static void Fit(List<string[]> columns, int width)
    {
        foreach (var cut in columns.Where(column => column[0] is "VALUE" or "BY").Reverse())
        {
            var others = columns.Where(column => column != cut).Sum(column => column.Max(cell => cell.Length) + 2);
            var room = Math.Max(MinColumns, width - others);
            for (var i = 1; i < cut.Length; i++)
                if (cut[i].Length > room) cut[i] = $"{cut[i][..(room - (char.IsHighSurrogate(cut[i][room - 4]) ? 4 : 3))]}...";
        }
    }

    private static string ValueOf(RecordedChange change)
    {
        if (change is { Found: true, Value: null, ValueBytes: 0 }) return "(expired, not kept)";
        var size = HumanText.Bytes((ulong)change.ValueBytes);
        if (change.LacksLargeValue) return $"({size})";
        if (change.Value is not { } value) return change.Found ? $"({size}, not kept)" : "";
        var length = Math.Min(value.Length, ShownBytes);
        while (length < value.Length && length > ShownBytes - 3 && value.Span[length] is >= 0x80 and < 0xC0) length--;
        var text = EscapedText.Shortened(KeyText.Display(value.Span[..length]).Replace(@"\x0a", @"\n", StringComparison.Ordinal));
        return change.ExpiresAtMs is { } atMs ? $"{text} (until {DocumentWriter.MomentText((long)atMs)})" : text;
    }

    private sealed record Row(RecordedChange Change, string Key, string By, string Value, string? Diff);
}
