using System.Collections.Concurrent;
using System.Text;

namespace KvStore.Bench.Hostile;

/// <summary>Counts connections by the first HTTP status that each has got. Any thread.</summary>
internal sealed class FirstAnswers
{
    /// <summary>The length of "HTTP/1.1 200".</summary>
    public const int StartBytes = 12;

    private readonly ConcurrentDictionary<string, int> _counts = new();

    /// <param name="start">The first bytes that the connection has received.</param>
    /// <param name="isOpen">Whether the node had left the connection open.</param>
    public void Add(ReadOnlySpan<byte> start, bool isOpen) => _counts.AddOrUpdate(
        start.Length >= StartBytes ? Encoding.ASCII.GetString(start[(StartBytes - 3)..StartBytes]) : isOpen ? "unanswered" : "closed",
        1, static (_, count) => count + 1);

    public override string ToString() => string.Join(", ", _counts.OrderBy(static entry => entry.Key).Select(static entry => $"{entry.Value} x {entry.Key}"));
}
