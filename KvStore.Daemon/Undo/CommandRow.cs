namespace KvStore.Daemon.Undo;

/// <summary>A row of a short list of commands. A job that repeats one command must not push the others out.</summary>
/// <param name="Earlier">How many older commands of the same author, kind and keys the row stands for.</param>
internal sealed record CommandRow(RecordedCommand Command, int Earlier = 0)
{
    /// <summary>A person who corrects a value a few times sees each id.</summary>
    private const int MaxUnfolded = 3;

    public string Note => Earlier == 0 ? "" : $" (and {Earlier} times before)";

    /// <param name="commands">Newest first, as is the result.</param>
    public static List<CommandRow> Folded(IEnumerable<RecordedCommand> commands) =>
    [
        .. commands.GroupBy(command => ($"{command.By}", command.By.Message, command.Summary))
            .SelectMany(same => same.Count() > MaxUnfolded
                ? [new CommandRow(same.First(), same.Count() - 1)]
                : same.Select(command => new CommandRow(command)))
            .OrderByDescending(row => row.Command.TimeMs),
    ];
}
