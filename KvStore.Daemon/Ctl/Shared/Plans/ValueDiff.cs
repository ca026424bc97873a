using System.Text;
using System.Text.Unicode;
using DiffPlex;
using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Ctl.Shared.Plans;

/// <summary>Shows the lines in which two values differ. The result has no control character but line feeds.</summary>
internal sealed class ValueDiff : IChunker
{
    public const int MaxBytes = 256 << 10;

    /// <summary>The time of a diff can grow with the square of the lines.</summary>
    private const int MaxLines = 5_000;

    /// <param name="before">Null if the old value was not kept.</param>
    public static string Of(byte[]? before, int beforeBytes, ReadOnlySpan<byte> after)
    {
        if (before is null || !IsText(before) || !IsText(after)) return $"binary or large: {beforeBytes} bytes before, {after.Length} after\n";
        var diff = Differ.Instance.CreateDiffs(Encoding.UTF8.GetString(before), Encoding.UTF8.GetString(after), false, false, new ValueDiff());
        var text = new StringBuilder();
        foreach (var block in diff.DiffBlocks)
        {
            if (block.InsertStartB > 0) text.Append("line ").Append(block.InsertStartB + 1).Append(":\n");
            Append('-', diff.PiecesOld.Skip(block.DeleteStartA).Take(block.DeleteCountA));
            Append('+', diff.PiecesNew.Skip(block.InsertStartB).Take(block.InsertCountB));
        }

        if (before is [.., var was] && after is [.., var last] && was == '\n' != (last == '\n'))
            text.Append(last == '\n' ? "a final line feed is added\n" : "the final line feed is removed\n");
        return text.Length == 0 && before.Length > 0 ? "the value is the same\n" : text.ToString();

        void Append(char sign, IEnumerable<string> lines)
        {
            foreach (var line in lines) text.Append(sign).Append(' ').Append(KeyText.Display(Encoding.UTF8.GetBytes(line))).Append('\n');
        }
    }

    public static string Indented(string? diff) =>
        string.Concat((diff ?? "").Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(line => $"  {line}\n"));

    /// <summary>Only a line feed ends a line, so that a new carriage return shows.</summary>
    public IReadOnlyList<string> Chunk(string text) => (text.EndsWith('\n') ? text[..^1] : text).Split('\n');

    private static bool IsText(ReadOnlySpan<byte> value) =>
        value.Length <= MaxBytes && Utf8.IsValid(value) && !value.Contains((byte)0) && value.Count((byte)'\n') <= MaxLines;
}
