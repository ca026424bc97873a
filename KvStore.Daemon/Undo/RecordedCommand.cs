using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Undo;

/// <summary>The changes that the histories have of one manual command. A client chooses the id, so the token counts, too.</summary>
internal sealed class RecordedCommand(ChangeStamp stamp, ReadOnlyMemory<byte> firstKey, RecordedChange first)
{
    public const string WithoutToken = "@operator";

    /// <summary>Has the highest count of its changes. A batch that is sent again may change fewer keys.</summary>
    public ChangeStamp Stamp { get; private set; } = stamp;

    public Author By { get; private set; } = first.By;

    /// <summary>The recorded time of its first change.</summary>
    public long TimeMs { get; private set; } = first.TimeMs;

    /// <summary>The bytes with which all found keys begin.</summary>
    public ReadOnlyMemory<byte> Prefix { get; private set; } = firstKey;

    public int Puts { get; private set; }

    public int Deletes { get; private set; }

    public int Found => Puts + Deletes;

    /// <summary>For example "deleted 3 keys under 'shop/'".</summary>
    public string Summary
    {
        get
        {
            if (Found == 1) return $"{(Puts > 0 ? "put" : "deleted")} {Obstacle.Quoted(Prefix)}";
            var (puts, deletes) = ($"put {HumanText.Count(Puts)}", $"deleted {HumanText.Count(Deletes)}");
            var what = Deletes == 0 ? puts : Puts == 0 ? deletes : $"{puts} and {deletes}";
            return Prefix.IsEmpty ? $"{what} keys" : $"{what} keys under {Obstacle.Quoted(Prefix)}";
        }
    }

    /// <summary>Returns the bytes with which two keys begin. It splits no character of UTF-8.</summary>
    public static ReadOnlyMemory<byte> CommonPrefix(ReadOnlyMemory<byte> a, ReadOnlyMemory<byte> b)
    {
        var length = a.Span.CommonPrefixLength(b.Span);
        while (length > 0 && length < a.Length && a.Span[length] is >= 0x80 and < 0xC0) length--;
        return a[..length];
    }

    /// <summary>In a stored history, only some of a local operator's changes may say where that operator was.</summary>
    public static Author BetterOf(Author a, Author b) => b.Kind == AuthorKind.LocalOperator ? b : a;

    /// <summary>Returns the word by which an undo chooses an author. No token has the name of the others.</summary>
    public static string NameOf(Author author) => author.TokenName is "" ? WithoutToken : author.TokenName;

    public bool Has(RecordedChange change) => change.By.Stamp?.Id == Stamp.Id && change.By.TokenName == By.TokenName;

    /// <summary>Call it once for each key.</summary>
    /// <param name="changes">The command's changes of that key, newest first.</param>
    public void Add(ReadOnlyMemory<byte> key, params IReadOnlyList<RecordedChange> changes)
    {
        var change = changes[0];
        Stamp = Stamp with { Keys = Math.Max(Stamp.Keys, changes.Max(one => one.By.Stamp?.Keys ?? 0)) };
        if (change.Found) Puts++;
        else Deletes++;
        By = BetterOf(By, change.By);
        TimeMs = Math.Min(TimeMs, change.TimeMs);
        Prefix = CommonPrefix(Prefix, key);
    }

    public override string ToString() => $"{Stamp.Id}: {By} {Summary} at {DocumentWriter.MomentText(TimeMs)}";
}

/// <summary>Groups the changes of many histories by their commands, and keeps the newest commands.</summary>
internal sealed class CommandList
{
    public const int MaxCount = 1_000;

    /// <summary>About the memory that a full list takes.</summary>
    public const int Bytes = 3 * MaxCount * 1_000;

    private Dictionary<(string? Id, string Token), RecordedCommand> _commands = [];
    private long _oldestMs;

    public List<RecordedCommand> NewestFirst =>
        [.. _commands.Values.OrderByDescending(command => command.TimeMs).Take(MaxCount)];

    /// <param name="changes">Of one key, oldest first.</param>
    public void Add(ReadOnlyMemory<byte> key, IEnumerable<RecordedChange> changes)
    {
        foreach (var group in changes.Reverse().GroupBy(change => (change.By.Stamp?.Id, change.By.TokenName)))
        {
            if (group.First() is not { By.Stamp: { } stamp } change) continue;
            if (!_commands.TryGetValue(group.Key, out var command) && change.TimeMs >= _oldestMs)
                _commands[group.Key] = command = new RecordedCommand(stamp, key, change);
            command?.Add(key, [.. group]);
        }

        if (_commands.Count < 3 * MaxCount) return;
        _commands = _commands.OrderByDescending(pair => pair.Value.TimeMs).Take(2 * MaxCount).ToDictionary();
        _oldestMs = _commands.Values.Min(command => command.TimeMs);
    }
}
