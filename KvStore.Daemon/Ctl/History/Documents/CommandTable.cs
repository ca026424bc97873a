using System.Text;
using KvStore.Daemon.Ctl.Framework.Output;
using KvStore.Daemon.Reporting;
using KvStore.Daemon.Undo;

namespace KvStore.Daemon.Ctl.History.Documents;

/// <summary>The table of `undo`, newest first. A terminal gets fewer rows, with local times.</summary>
internal static class CommandTable
{
    private const int TerminalRows = 20;

    public static string Text(List<RecordedCommand> commands, CtlStreams streams)
    {
        if (commands.Count == 0) return "The history has no manual command. Writes of programs are not listed here.\n";
        var shown = streams.OutIsTerminal
            ? [.. CommandRow.Folded(commands).Take(TerminalRows)]
            : commands.ConvertAll(command => new CommandRow(command));
        var timeText = KeyHistoryTable.TimeFormatOf(shown.Select(row => row.Command.TimeMs), streams);
        var table = new TextTable("ID", "TIME", "BY", "CHANGE");
        foreach (var row in shown)
        {
            var command = row.Command;
            table.Add(command.Stamp.Id, timeText(command.TimeMs), $"{command.By}", ChangeOf(command) + row.Note);
        }

        var more = shown.Exists(row => row.Earlier > 0) ? "Repeated and older commands appear in a pipe.\n"
            : shown.Count < commands.Count ? "Older commands appear with --prefix, or in a pipe.\n"
            : commands.Count == CommandList.MaxCount ? "Older commands appear with a longer --prefix.\n"
            : "";
        return $"{table}{more}{(streams.OutIsTerminal ? "'kvctl undo ID --plan' shows what an undo would change.\n" : "")}";
    }

    private static string ChangeOf(RecordedCommand command) => command.Summary
        + (command.Found < command.Stamp.Keys ? $" (found {command.Found} of {command.Stamp.Keys})" : "")
        + (command.By.Message is { Length: > 0 } text ? $": {KeyText.Display(Encoding.UTF8.GetBytes(text))}" : "");
}
