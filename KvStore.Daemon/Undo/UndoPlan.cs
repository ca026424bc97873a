using KvStore.Core.Health;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Undo;

/// <summary>The steps of an undo or a rollback, and the warnings that follow from them.</summary>
internal sealed class UndoPlan(int partitions)
{
    /// <summary>The message of a rollback's writes.</summary>
    public const string RollbackMessage = "rollback";

    /// <summary>About what a change takes in a history beside its value.</summary>
    private const int ChangeBytes = 180;

    private const int NamedAuthors = 10;

    public List<UndoStep> Steps { get; } = [];

    /// <summary>The command that it undoes. Null for a rollback.</summary>
    public RecordedCommand? Command { get; set; }

    /// <summary>Whether a rollback to a revision goes back past a write that the history lacks.</summary>
    public bool RevertsProgram { get; set; }

    /// <summary>The policies under its prefix. None for a single key.</summary>
    public HistoryPolicies Policies { get; set; } = HistoryPolicies.None;

    /// <summary>How much the histories of each partition that was scanned can still grow.</summary>
    public Dictionary<ushort, HistoryRoom> Rooms { get; } = [];

    /// <summary>The message that its writes have in the history.</summary>
    public string Message => Command is null ? RollbackMessage : $"undo {Command.Stamp.Id}";

    public IEnumerable<UndoStep> Written => Steps.Where(step => step.Write is not null);

    /// <summary>The authors of all changes that it undoes. One token or user counts once, from whichever host.</summary>
    public List<string> Authors =>
    [
        .. Written.SelectMany(step => step.Authors)
            .GroupBy(author => (author.Stamp, author.Stamp is null ? $"{author}" : author.TokenName))
            .Select(command => command.Aggregate(RecordedCommand.BetterOf))
            .DistinctBy(author => (author.TokenName, author.Name == "" ? author.Host : author.Name))
            .Select(author => $"{author}").Order(StringComparer.Ordinal),
    ];

    /// <summary>Says whose changes the plan undoes, if that may be more than one mistake.</summary>
    /// <param name="token">The name of the user's token, or empty.</param>
    public IEnumerable<string> Reach(string token)
    {
        if (Authors is { Count: > 1 } authors)
        {
            var named = authors.Count > NamedAuthors ? authors.Take(NamedAuthors).Append("others") : authors;
            yield return $"this undoes the changes of {authors.Count} authors: {Spoken.And(named)}. "
                + "An undo reverts only one command";
        }
        else if (Command is null && Written.SelectMany(step => step.Authors).Any(by => by.IsManual && by.TokenName != token))
        {
            yield return $"this undoes changes of {Authors[0]}";
        }

        if (RevertsProgram && Written.Any()) yield return "this undoes what a program has written since that revision";
        if (!Policies.HasManual) yield break;
        var ofPrograms = Written.Where(step => Array.Exists(step.Authors, author => !author.IsManual));
        foreach (var (policy, keys) in ofPrograms.CountBy(step => Policies.Find(step.Key.Span)!))
        {
            yield return $"{Obstacle.Quoted(policy.Prefix)} has a history of all changes, so this also undoes "
                + $"what programs have written there. Keys: {HumanText.Count(keys)}";
        }
    }

    /// <summary>What the plan leaves out, and what it assumes.</summary>
    public IEnumerable<string> Notes()
    {
        if (Command is null && Policies.HasManual)
        {
            var nested = Spoken.And(Policies.All[1..].Select(policy => Obstacle.Quoted(policy.Prefix)).DefaultIfEmpty(""));
            var where = Policies.HasOrdinary ? $"outside {nested}" : "here";
            yield return $"only manual changes are recorded {where}, so a key that a program has deleted stays deleted";
        }

        if (Steps.FindAll(step => step is { IsAssumed: true, Write: null, Obstacle: null }) is [var first, ..] absent)
        {
            yield return $"keys that stay absent, because an earlier value is not recorded: {HumanText.Count(absent.Count)}, "
                + $"such as {Obstacle.Quoted(first.Key)}";
        }
    }

    /// <summary>
    /// Says why the writes may push out changes that a repeat needs, or returns null. The partitions of a node share
    /// their room, so it checks each partition's room against the deletions of all.
    /// </summary>
    public string? RiskOfInterruption()
    {
        var name = Command is null ? "rollback" : "undo";
        var steps = Written.Where(step => Policies.Find(step.Key.Span) is { IsManual: false }).ToList();
        var deletionBytes = (long)ChangeBytes * steps.Count(step => step.Write?.Kind == WriteKind.Delete);
        var lacksRoom = steps.GroupBy(step => KeyPartition.Of(step.Key.Span, partitions)).Any(keys =>
            Rooms.TryGetValue(keys.Key, out var room) && (deletionBytes > room.Bytes
                || keys.Sum(step => (long)ChangeBytes + step.Write?.Value.Length) > room.ReturningBytes));
        if (lacksRoom) return $"the history is near its limit, so if this {name} is interrupted, the rest may be lost";
        return steps.Exists(step => step.NeededItems >= Policies.Find(step.Key.Span)!.Keep)
            ? $"keys are at their --keep, so if this {name} is interrupted, repeat it with --skip-incomplete"
            : null;
    }
}
