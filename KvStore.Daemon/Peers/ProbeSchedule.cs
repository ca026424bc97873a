using KvStore.Core.Ring;

namespace KvStore.Daemon.Peers;

/// <summary>
/// Decides which unreached members a periodic check probes. A member is due at once, and then after 1, 2, 4 and every
/// 8 rounds. The check runs at most one round a second. Any thread may call it.
/// </summary>
/// <param name="probesPerRound">The limit, however many members are unreached.</param>
internal sealed class ProbeSchedule(int probesPerRound)
{
    private const int LongestPauseRounds = 8;

    private readonly Lock _gate = new();
    private Dictionary<ClusterMember, Turn> _turns = [];
    private long _round;

    /// <summary>The turn of the check as a whole. Only <see cref="OnAnswered"/> delays it.</summary>
    private Turn _check = Turn.First(0);

    /// <summary>Begins a round, and returns the members to probe. Those that are overdue the longest go first.</summary>
    /// <param name="unreached">A member that is missing here loses its backoff.</param>
    public List<ClusterMember> NextRound(IEnumerable<ClusterMember> unreached)
    {
        lock (_gate)
        {
            var first = Turn.First(++_round);
            _turns = unreached.ToDictionary(member => member, member => _turns.GetValueOrDefault(member, first));
            if (_turns.Count == 0) _check = first;
            if (_check.Round > _round) return [];
            var due = _turns.Where(turn => turn.Value.Round <= _round).OrderBy(turn => turn.Value.Round)
                .Take(probesPerRound).Select(turn => turn.Key).ToList();
            foreach (var member in due) _turns[member] = _turns[member].After(_round);
            return due;
        }
    }

    /// <summary>Backs off from all members, for a check that needs the answer of only one.</summary>
    public void OnAnswered()
    {
        lock (_gate) _check = _check.After(_round);
    }

    /// <summary>The round in which a probe is due, and the pause that follows that probe.</summary>
    private readonly record struct Turn(long Round, int PauseRounds)
    {
        public static Turn First(long round) => new(round, PauseRounds: 1);

        public Turn After(long round) => new(round + PauseRounds, Math.Min(2 * PauseRounds, LongestPauseRounds));
    }
}
