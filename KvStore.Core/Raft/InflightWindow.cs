using KvStore.Core.Primitives;

namespace KvStore.Core.Raft;

/// <summary>The messages with entries that one follower has not acknowledged yet, oldest first.</summary>
internal sealed class InflightWindow
{
    private readonly Queue<Sent> _sent = new();

    public int Count => _sent.Count;

    public int Bytes { get; private set; }

    public void Add(LogIndex last, int bytes)
    {
        _sent.Enqueue(new Sent(last, bytes));
        Bytes += bytes;
    }

    /// <summary>Forgets the messages whose last entry is at or below <paramref name="match"/>.</summary>
    public void AcknowledgeThrough(LogIndex match)
    {
        while (_sent.TryPeek(out var oldest) && oldest.Last <= match) Bytes -= _sent.Dequeue().Bytes;
    }

    public void Clear()
    {
        _sent.Clear();
        Bytes = 0;
    }

    private readonly record struct Sent(LogIndex Last, int Bytes);
}
