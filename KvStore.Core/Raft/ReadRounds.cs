using KvStore.Core.Primitives;

namespace KvStore.Core.Raft;

/// <summary>
/// Read confirmations (thesis, 6.4) in batches: one round is in flight while the next one gathers reads. A read only joins the gathering round.
/// Answers to a question from before the read would not prove that this replica still leads. Round numbers never repeat in a process.
/// </summary>
internal sealed class ReadRounds
{
    private readonly VoteTally _answers = new();
    private ulong _gathering = 1;

    /// <summary>The round that is in flight, or 0.</summary>
    public ulong Asked { get; private set; }

    /// <summary>A read waits for the next round.</summary>
    public bool IsWaiting { get; private set; }

    public RetransmitTimer Timer = new();

    public bool CanStart => IsWaiting && Asked == 0;

    public ulong Join()
    {
        IsWaiting = true;
        return _gathering;
    }

    /// <summary>Starts the gathered round.</summary>
    public void Start(ReplicaId self)
    {
        Asked = _gathering++;
        IsWaiting = false;
        _answers.Clear();
        _answers.Record(self, granted: true);
    }

    public bool HasAnswered(ReplicaId replica) => _answers.HasAnswered(replica);

    /// <summary>Counts an answer. False if it belongs to another round.</summary>
    public bool Record(ReplicaId from, ulong round)
    {
        if (round != Asked || Asked == 0) return false;
        _answers.Record(from, granted: true);
        return true;
    }

    /// <summary>If a majority has answered, ends the round in flight and returns its number. Otherwise returns 0.</summary>
    public ulong TakeConfirmed(RaftConfiguration configuration)
    {
        if (Asked == 0 || !_answers.IsWon(configuration)) return 0;
        var confirmed = Asked;
        Asked = 0;
        Timer.Stop();
        return confirmed;
    }

    /// <summary>Gives up all reads. True if there were any.</summary>
    public bool Abandon()
    {
        var any = IsWaiting || Asked != 0;
        if (IsWaiting) _gathering++;
        IsWaiting = false;
        Asked = 0;
        Timer.Stop();
        return any;
    }
}
