using System.Text;
using KvStore.Daemon.Input;

namespace KvStore.Daemon.Ctl.Framework.Input;

/// <summary>Standard input where a few lines are expected: an answer to a question, or an invitation.</summary>
/// <param name="expected">Names it in the refusal of an input that is too long.</param>
internal sealed class ShortInput(CtlContext context, string expected) : IDisposable
{
    private const int MaxLetters = 64 << 10;

    private readonly StreamReader _reader = new(context.Streams.OpenInput(), Encoding.UTF8);
    private readonly char[] _letter = new char[1];
    private int _read;

    /// <summary>The next line, without its end. Null at the end of the input.</summary>
    /// <exception cref="UsageException">All lines together are too long.</exception>
    public async Task<string?> NextLineAsync()
    {
        var line = new StringBuilder();

        // A read of a terminal or a pipe does not notice the token: it is left behind, and the process ends.
        while (await _reader.ReadAsync(_letter, context.Interrupted).AsTask().WaitAsync(context.Interrupted) > 0)
        {
            if (++_read > MaxLetters) throw new UsageException($"standard input has more than {MaxLetters >> 10} KiB, so it is not {expected}");
            if (_letter[0] == '\n') return line.ToString();
            if (_letter[0] != '\r') line.Append(_letter[0]);
        }

        return line.Length > 0 ? line.ToString() : null;
    }

    public void Dispose() => _reader.Dispose();
}
