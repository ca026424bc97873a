using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Ctl.Framework.Output;

/// <summary>Prints a stored value. A file gets exactly its bytes, and so does a pipe unless it is one line.</summary>
internal static class ValueOutput
{
    /// <param name="isInList">Whether the command prints several values, which must not run together.</param>
    public static void Print(ReadOnlySpan<byte> value, bool isInList, CtlContext context)
    {
        var streams = context.Streams;
        if (streams.OutIsTerminal) context.Print(KeyText.DisplayLines(value));
        else context.Print(value);
        var endsLine = streams.OutIsTerminal || isInList
            ? value is not [.., (byte)'\n']
            : SingleLine.IsText(value) && streams.StatusOf(1) is not { IsRegularFile: true };
        if (endsLine) context.Print("\n"u8);
    }
}
